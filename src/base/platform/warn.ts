/**
 * Emits a note as a process warning. This is the default for a program that has given the library
 * no callback for notes.
 */
export function warn(text: string): void {
  process.emitWarning(text, { type: 'KafkatsWarning', code: 'KAFKATS_LOG_NOTE' })
}
