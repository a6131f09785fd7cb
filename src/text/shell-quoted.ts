/**
 * A word as a shell has to be given it: in quotes if it has blanks or other characters that mean something there. For paths
 * in commands that messages name.
 */
export function shellQuoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}
