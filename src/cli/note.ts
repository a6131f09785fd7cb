import { settings } from '@oclif/core'
import { wrap } from '../render/wrap.ts'
import { printText } from './terminal.ts'

/** Tells the user something on stderr that is no error. */
export function printNote(text: string): void {
  printText('stderr', wrap(`Note: ${text}`, settings.columns ?? 80))
}
