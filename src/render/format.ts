/** Formats sizes, counts, offsets, times and durations for human-readable output. */

const BINARY_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const
/** The greatest time a `Date` holds, in milliseconds. */
const MAX_DATE_MS = 8_640_000_000_000_000n

/** `1.2 MiB`, `512 B`. */
export function formatBytes(bytes: number | bigint): string {
  let value = Number(bytes)
  let unit = 0
  // 1023.95 KiB would be printed as 1024.0 KiB.
  while (Math.abs(value) >= (unit === 0 ? 1024 : 1023.95) && unit < BINARY_UNITS.length - 1) {
    value /= 1024
    unit += 1
  }
  return `${unit === 0 ? value : value.toFixed(1)} ${BINARY_UNITS[unit] ?? ''}`
}

/** `1,234,567`. */
export function formatCount(count: number | bigint): string {
  // Integers are formatted without ICU, whose tables take 9 ms to load.
  if (typeof count === 'bigint' || Number.isSafeInteger(count)) {
    return count.toString().replace(/\B(?=(\d{3})+$)/g, ',')
  }
  return count.toLocaleString('en-US', { maximumFractionDigits: 0 })
}

/**
 * Formats a count with its noun, such as `1 record` or `1,234 records`.
 *
 * @param many the plural, if it is not `one` with an s
 */
export function plural(count: number | bigint, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${Number(count) === 1 ? one : many}`
}

/**
 * `offsets 5 to 9`, `offset 5`. In texts a range includes its last offset. An offset that is excluded is called an end, as in
 * `the log ends at 10`.
 */
export function formatOffsets(firstOffset: bigint, lastOffset: bigint): string {
  if (firstOffset === lastOffset) return `offset ${firstOffset}`
  return `offsets ${firstOffset} to ${lastOffset}`
}

/** The offsets of a log, by its start and its end: `offsets 5 to 9`, or `empty, ends at 10`. */
export function formatLogOffsets(logStartOffset: bigint, logEndOffset: bigint): string {
  if (logEndOffset <= logStartOffset) return `empty, ends at ${logEndOffset}`
  return formatOffsets(logStartOffset, logEndOffset - 1n)
}

/**
 * Formats a timestamp as ISO 8601 in UTC. -1, which Kafka writes for no timestamp, becomes `none`,
 * and a value beyond the range of a Date stays a number.
 */
export function formatTime(ms: bigint): string {
  if (ms === -1n) return 'none'
  if (ms > MAX_DATE_MS || ms < -MAX_DATE_MS) return `${ms.toString()} ms`
  return new Date(Number(ms)).toISOString()
}

const DIGITS_TO_MINUTE = 16

/** `2026-11-21 02:35` in UTC, for columns; empty for no time. */
export function formatMinute(ms: bigint | null): string {
  if (ms === null || ms === -1n) return ''
  const text = formatTime(ms)
  return text.endsWith('Z') ? text.slice(0, DIGITS_TO_MINUTE).replace('T', ' ') : text
}

/** `350 ms`, `1.2 s`, `2 min 05 s`, `3 h 02 min`, `4 d 01 h`. */
export function formatDuration(ms: number): string {
  if (ms < 999.5) return `${Math.round(ms)} ms`
  if (ms < 59_950) return `${(ms / 1000).toFixed(1)} s`
  const seconds = Math.round(ms / 1000)
  if (seconds < 3600) return twoUnits(seconds, 60, 'min', 's')
  const minutes = Math.round(seconds / 60)
  if (minutes < 24 * 60) return twoUnits(minutes, 60, 'h', 'min')
  return twoUnits(Math.round(minutes / 60), 24, 'd', 'h')
}

function twoUnits(value: number, size: number, large: string, small: string): string {
  return `${Math.floor(value / size)} ${large} ${String(value % size).padStart(2, '0')} ${small}`
}

/**
 * Turns a note, which is worded to follow "Note: ", into a sentence with a capital and a full stop.
 * The first letter stays small unless the first word consists only of small letters, because it may
 * be a name such as `orders-0`.
 */
export function sentence(note: string): string {
  return `${note.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase())}.`
}
