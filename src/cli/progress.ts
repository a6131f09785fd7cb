/** Draws the progress line of a long command on stderr, if that is a terminal. */
import type { Ora } from 'ora'
import type { OperationOptions } from '../sources/operation.ts'
import { formatBytes, formatDuration } from '../render/format.ts'
import { wantsColor } from './output.ts'
import { escapeLine } from '../base/text/escape.ts'

const SHOW_AFTER_MS = 300
const RENDER_EVERY_MS = 80

export interface ProgressLine {
  /**
   * Reports the number of bytes that are done, and the total if that was not known at the start. A
   * call is cheap, because it only checks the clock and seldom draws.
   */
  update(doneBytes: number, totalBytes?: number): void
  /** Removes the line from the terminal. */
  stop(): void
}

export interface ProgressOptions {
  /** The label of the work, such as `Verifying orders-0`. */
  readonly text: string
  /** The size of all the work in bytes, or undefined if it is unknown. */
  readonly totalBytes?: number | undefined
  /**
   * Whether to show no line, because something else needs the terminal, such as input that is being
   * typed.
   */
  readonly isHidden?: boolean
  /** The stream to draw on; stderr by default. */
  readonly stream?: NodeJS.WriteStream
}

const SILENT: ProgressLine = { update: () => undefined, stop: () => undefined }

export function isProgressShown({ stream = process.stderr, isHidden }: ProgressOptions): boolean {
  // Some terminals report 0 columns (serial lines, `script`). The spinner library ora divides by
  // that number, and would clear lines without end.
  return isHidden !== true && stream.isTTY === true && stream.columns > 0
}

/**
 * Starts a progress line with the bytes done, the total, the rate and the time left. The line
 * appears only after the work has taken a moment. Without a terminal, nothing is shown and ora is
 * not loaded. The caller must stop the line, also after a failure.
 */
export async function startProgress(options: ProgressOptions): Promise<ProgressLine> {
  const { stream = process.stderr } = options
  if (!isProgressShown(options)) return SILENT
  const { default: ora } = await import('ora')
  const color = wantsColor(stream) && 'cyan'
  // The engine is synchronous, so ora's own timer would never fire. `update` draws the line
  // instead.
  const spinner = ora({ stream, color, discardStdin: false, isEnabled: true })
  return new TerminalProgress(spinner, options)
}

/**
 * Shows a progress line while `work` runs. `work` reports the number of bytes that are done to the
 * callback that it gets.
 */
export async function withProgress<T>(
  options: ProgressOptions,
  work: (onProgress: (doneBytes: number) => void) => Promise<T>,
): Promise<T> {
  const progress = await startProgress(options)
  try {
    return await work((doneBytes) => {
      progress.update(doneBytes)
    })
  } finally {
    progress.stop()
  }
}

class TerminalProgress implements ProgressLine {
  readonly #spinner: Ora
  readonly #options: ProgressOptions
  readonly #startedAt = performance.now()
  #drawnAt = 0

  constructor(spinner: Ora, options: ProgressOptions) {
    this.#spinner = spinner
    this.#options = options
  }

  update(doneBytes: number, totalBytes = this.#options.totalBytes): void {
    const now = performance.now()
    const elapsedMs = now - this.#startedAt
    if (elapsedMs < SHOW_AFTER_MS || now - this.#drawnAt < RENDER_EVERY_MS) return
    this.#drawnAt = now
    this.#spinner.text = escapeLine(
      progressText({ ...this.#options, totalBytes, doneBytes, elapsedMs }),
    )
    if (this.#spinner.isSpinning) this.#spinner.render()
    else this.#spinner.start()
  }

  stop(): void {
    if (this.#spinner.isSpinning) this.#spinner.stop()
  }
}

/**
 * Formats the progress line, such as `Verifying orders-0 1.2 GiB of 3.0 GiB 40% 850.0 MiB/s 2.1 s
 * left`.
 */
export function progressText(
  state: ProgressOptions & { readonly doneBytes: number; readonly elapsedMs: number },
): string {
  const { text, totalBytes, doneBytes, elapsedMs } = state
  const bytesPerMs = elapsedMs > 0 ? doneBytes / elapsedMs : 0
  const rate = `${formatBytes(Math.round(bytesPerMs * 1000))}/s`
  if (totalBytes === undefined || totalBytes <= 0) {
    return [text, formatBytes(doneBytes), rate].join('  ')
  }
  const share = Math.min(1, doneBytes / totalBytes)
  const parts = [
    text,
    `${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`,
    `${Math.floor(share * 100)}%`,
    rate,
  ]
  if (bytesPerMs > 0) {
    parts.push(`${formatDuration(Math.max(0, totalBytes - doneBytes) / bytesPerMs)} left`)
  }
  return parts.join('  ')
}

export { yieldToEventLoop } from '../sources/operation.ts'

/**
 * Shows a progress line while `work` runs, for an operation that reports its progress and its total
 * through `OperationOptions`.
 */
export async function withOperationProgress<T>(
  text: string,
  work: (options: OperationOptions) => Promise<T>,
): Promise<T> {
  const progress = await startProgress({ text })
  try {
    return await work({
      onProgress: ({ doneBytes, totalBytes }) => progress.update(doneBytes, totalBytes),
    })
  } finally {
    progress.stop()
  }
}
