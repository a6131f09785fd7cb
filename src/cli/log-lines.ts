import { createWriteStream } from 'node:fs'
import type { Writable } from 'node:stream'
import { escapeLine } from '../base/text/escape.ts'

/** The number of lines that `LogLines.log` prints in each window of `WINDOW_MS`. */
const MAX_LINES = 20
const WINDOW_MS = 10_000
/** `LogLines.log` shortens a message to this many characters. */
const MAX_LENGTH = 500
/**
 * Lines are dropped while this many bytes wait to be written. Node would otherwise buffer without
 * limit whatever the reader of a pipe does not take.
 */
const MAX_UNREAD_BYTES = 8 * 1024 * 1024

/**
 * The values of `--log-format`. `plain` prints the message alone, `text` puts the time and the
 * level before it, and `json` prints one object per line.
 */
export const LOG_FORMATS = ['plain', 'text', 'json'] as const

export type LogFormat = (typeof LOG_FORMATS)[number]

export type LogLevel = 'info' | 'warn' | 'error'

/**
 * The log that `serve` writes to stderr. It is rate-limited, because clients must not be able to
 * fill a disk with it: in each window of ten seconds the first 20 lines are printed, and later the
 * number of suppressed ones.
 */
export class LogLines {
  #write: (line: string) => void
  readonly #now: () => number
  #windowStart = -Infinity
  #count = 0
  format: LogFormat = 'plain'

  constructor(write: (line: string) => void = writeUnlessUnread, now: () => number = Date.now) {
    this.#write = write
    this.#now = now
  }

  /**
   * If stderr is a terminal, makes all later writes asynchronous, in another thread. Node's own
   * writes to a terminal are synchronous, and would block the broker while the terminal is stalled
   * by Ctrl-S or a dead connection.
   */
  writeInBackground(): void {
    const { isTTY, fd } = process.stderr
    if (!isTTY) return
    const terminal = createWriteStream('', { fd, autoClose: false }).on(
      'error',
      () => (this.#write = writeUnlessUnread),
    )
    this.#write = (line) => writeUnlessUnread(line, terminal)
  }

  /**
   * Prints one line, subject to the rate limit and the length limit. Line breaks in the text become
   * blanks, and other control characters are escaped.
   */
  log(text: string, level: LogLevel = 'warn'): void {
    const now = this.#now()
    if (Math.abs(now - this.#windowStart) >= WINDOW_MS) {
      this.end()
      this.#windowStart = now
      this.#count = 0
    }
    this.#count++
    if (this.#count > MAX_LINES) return
    const line = oneLine(text)
    this.logUnlimited(line.length > MAX_LENGTH ? `${line.slice(0, MAX_LENGTH)}…` : line, level)
  }

  /** Prints one line that does not count towards the rate limit, and is not shortened. */
  logUnlimited(text: string, level: LogLevel = 'info'): void {
    this.#write(`${this.#formatted(oneLine(text), level)}\n`)
  }

  /** Ends the current window, and prints the number of lines that were suppressed in it, if any. */
  end(): void {
    const left = this.#count - MAX_LINES
    if (left > 0) this.logUnlimited(`… and ${left} more lines like these`, 'warn')
    this.#count = 0
  }

  #formatted(message: string, level: LogLevel): string {
    if (this.format === 'plain') return message
    const time = new Date(this.#now()).toISOString()
    return this.format === 'json'
      ? JSON.stringify({ time, level, message })
      : `${time} ${level.toUpperCase().padEnd(5)} ${message}`
  }
}

function writeUnlessUnread(line: string, to: Writable = process.stderr): void {
  if (to.writableLength < MAX_UNREAD_BYTES) to.write(line)
}

function oneLine(text: string): string {
  return escapeLine(text.replaceAll('\n', ' '))
}
