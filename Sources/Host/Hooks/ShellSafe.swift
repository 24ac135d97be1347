/// A text from vipd for a privileged hook or alert, which may give it to a shell. Names keep their hyphens, but no word
/// begins with one, so none can become an option.
func shellSafe(_ text: String) -> String {
  let allowed = text.replacing(";", with: ",").filter(isShellSafe)
  return allowed.split(separator: " ").map { word in word.drop { $0 == "-" } }.joined(separator: " ")
}

private func isShellSafe(_ character: Character) -> Bool {
  let isAlphanumeric = character.isLetter || character.isNumber
  if character.isASCII, isAlphanumeric { return true }
  return " .,:_-".contains(character)
}
