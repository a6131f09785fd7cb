const EIGHTHS = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'] as const

/**
 * Draws a bar of at most `width` characters, to an eighth of a character. Any positive value shows
 * at least one eighth.
 */
export function bar(value: number, max: number, width: number): string {
  if (!(value > 0) || !(max > 0)) return ''
  const eighths = Math.max(1, Math.round((Math.min(value, max) / max) * width * 8))
  return '█'.repeat(Math.floor(eighths / 8)) + (EIGHTHS[eighths % 8] ?? '')
}

const SPARKS = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'] as const

/**
 * Draws one character for each value, whose height is proportional to the value. Zero is drawn as
 * `·`.
 */
export function sparkline(values: readonly number[]): string {
  const most = Math.max(...values)
  return values
    .map((value) => {
      if (!(value > 0)) return '·'
      return SPARKS[Math.ceil((value / most) * SPARKS.length) - 1] ?? SPARKS[0]
    })
    .join('')
}
