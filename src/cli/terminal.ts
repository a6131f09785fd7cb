import { forTerminal } from '../render/color.ts'

/** The file descriptor of the standard output. */
export const STDOUT = 1

/**
 * Prints text for people, with its control characters escaped and a final newline. Commands print
 * only through this function or through an `Output` (cli/output.ts), which test/tidy.test.ts
 * checks. No name that a user or a client has chosen can therefore send control characters to a
 * terminal.
 * @param color whether the text has our own colour codes, which are then kept
 */
export function printText(stream: 'stdout' | 'stderr', text: string, color = false): void {
  process[stream].write(forTerminal(text.endsWith('\n') ? text : `${text}\n`, color))
}
