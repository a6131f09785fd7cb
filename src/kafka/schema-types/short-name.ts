/** Returns the name of a type without its namespace or package. */
export function shortName(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1)
}
