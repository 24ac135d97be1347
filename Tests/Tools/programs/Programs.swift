// Empty. `swift build --target programs` builds the programs of a rehearsal side by side, which takes a fifth less time than one after
// the other; `--product` accepts only one name.
