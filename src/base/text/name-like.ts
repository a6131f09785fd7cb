/** The one of `names` that a person means by `text`: letter case, hyphens and underscores do not count. */
export function nameLike<T extends string>(text: string, names: readonly T[]): T | undefined {
  const letters = (name: string): string => name.toLowerCase().replace(/[-_\s]/g, '')
  return names.find((name) => letters(name) === letters(text))
}
