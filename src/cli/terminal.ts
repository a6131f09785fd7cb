import { forTerminal } from '../render/color.ts'

/** The file descriptor of the standard output. */
export const STDOUT = 1

/**
 * Prints text for people. All commands do so through this function or through an `Output`, which `test/tidy.test.ts` checks, so
 * no name that a user or client chose reaches a terminal with its control characters.
 */
export function printText(stream: 'stdout' | 'stderr', text: string, color = false): void {
  process[stream].write(forTerminal(text.endsWith('\n') ? text : `${text}\n`, color))
}
