# Remembers each packet id as an empty file. It starts much faster than an interpreter.
# Usage: markers.sh sync|nosync|forget|bind. `bind` also refuses packets addressed to another node.
[ "$1" = forget ] && rm -f ./*-*
read -r request
node=${request#*\"node\":}
echo '{"ready":true}'
while read -r request; do
  id=${request#*\"id\":\"}
  id=${id%%\"*}
  to=${request#*\"to\":}
  if [ -e "$id" ] || { [ "$1" = bind ] && [ "${to%%,*}" != "${node%%,*}" ]; }; then
    echo '{"verdict":"refuse"}'
  else
    : >"$id"
    case $1 in sync | bind) sync . ;; esac
    echo '{"verdict":"accept"}'
  fi
done
