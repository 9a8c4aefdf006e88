package main

import (
	"encoding/json"
	"fmt"
	"os"
)

// Call your own code here.
func isNew(id string) bool {
	directory, _ := os.Open(".")
	defer directory.Close()
	return os.Mkdir(id, 0o700) == nil && directory.Sync() == nil
}

func main() {
	var request struct{ Do, ID string }
	for in := json.NewDecoder(os.Stdin); in.Decode(&request) == nil; {
		if request.Do == "open" {
			fmt.Println(`{"ready":true}`)
		} else if isNew(request.ID) {
			fmt.Println(`{"verdict":"accept"}`)
		} else {
			fmt.Println(`{"verdict":"refuse"}`)
		}
	}
}
