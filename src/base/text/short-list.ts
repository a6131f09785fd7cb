/**
 * Joins the first `max` items of a list for a message, and counts the others, as in "a, b and 3
 * more".
 *
 * @param rest returns the text for the number of omitted items, including its leading separator
 */
export function shortList(
  items: readonly string[],
  max: number,
  rest = (count: number): string => ` and ${count} more`,
  separator = ', ',
): string {
  return items.slice(0, max).join(separator) + (items.length > max ? rest(items.length - max) : '')
}
