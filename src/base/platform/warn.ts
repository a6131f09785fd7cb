/** Gives a note to a program that has no callback for it. */
export function warn(text: string): void {
  process.emitWarning(text, { type: 'KafkatsWarning', code: 'KAFKATS_LOG_NOTE' })
}
