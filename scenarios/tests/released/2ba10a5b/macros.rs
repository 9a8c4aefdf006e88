// Rustdoc does not describe what a macro accepts. This release added the attribute of a section.

groundhog_sim::section! {
    /// A section.
    #[non_exhaustive]
    WINDOW Window window {
        /// A plain key.
        bits = 64, 1..=4096;
    }
}
