import { createInterface } from 'node:readline/promises'
import { LossNotAcceptedError } from '../base/errors.ts'
import { sentence } from '../render/format.ts'
import { wrap } from '../render/wrap.ts'
import { forTerminal } from '../render/color.ts'

/** Whether somebody is there to answer. */
export function canAsk(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY
}

/** Whether a command shows its plan and asks before it removes the records that it was told to. */
export function asksFirst(flags: {
  readonly 'accept-loss'?: boolean
  readonly yes?: boolean
}): boolean {
  return flags['accept-loss'] !== true && flags.yes !== true && canAsk()
}

/** Asks on stderr and waits for a line. Only `y` and `yes` agree; an empty line and the end of the input do not. */
export async function agrees(question: string): Promise<boolean> {
  using lines = createInterface({ input: process.stdin, output: process.stderr })
  const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
  const answer = await Promise.race([lines.question(`${forTerminal(question)} [y/N] `), ended])
  return /^\s*y(es)?\s*$/i.test(answer)
}

/** Does some work, and asks first if valid records would go, that is not accepted yet, and somebody is there to answer. */
export async function withConsent<T>(
  acceptLoss: boolean | undefined,
  question: string,
  work: (acceptLoss: boolean | undefined) => T | Promise<T>,
): Promise<T> {
  try {
    return await work(acceptLoss)
  } catch (error) {
    if (!(error instanceof LossNotAcceptedError) || !canAsk()) throw error
    if (!(await agrees(`${wrap(lossText(error), 80)}\n${question}`))) throw error
    return work(true)
  }
}

/** What is at stake, as it stands before a question. The error's own message says that nothing was changed, which is not decided yet. */
function lossText({ message }: LossNotAcceptedError): string {
  return sentence(message.replace(/; nothing was changed$/, ''))
}
