/** Takes the notes of a program that gives no `onNote`. */
export function warn(text: string): void {
  process.emitWarning(text, { type: 'KafkatsWarning', code: 'KAFKATS_LOG_NOTE' })
}
