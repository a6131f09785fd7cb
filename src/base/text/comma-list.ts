/** The items of a list as people type it: `a,b`, `a, b` and `a,b,` are the same. */
export function commaList(text: string): string[] {
  return text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')
}
