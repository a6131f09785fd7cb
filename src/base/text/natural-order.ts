/** Orders names as people do: `shard-2` before `shard-10`. */
export function naturalOrder(a: string, b: string): number {
  if (a === b) return 0
  let at = 0
  while (a.charCodeAt(at) === b.charCodeAt(at)) at++
  // The first difference may be in the middle of a number, so go back to the number's start.
  while (at > 0 && isDigit(a, at - 1)) at--
  const [one, other] = [numberAt(a, at), numberAt(b, at)]
  if (one === '' || other === '' || one === other) return a < b ? -1 : 1
  return one.length - other.length || (one < other ? -1 : 1)
}

function isDigit(text: string, at: number): boolean {
  const code = text.charCodeAt(at)
  return code >= 0x30 && code <= 0x39
}

/**
 * Returns the run of digits that begins at `from`, without leading zeros, or an empty string if
 * there is none.
 */
function numberAt(text: string, from: number): string {
  let end = from
  while (isDigit(text, end)) end++
  return text.slice(from, end).replace(/^0+(?=\d)/, '')
}
