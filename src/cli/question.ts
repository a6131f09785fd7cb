/** Asks the user for confirmation in a terminal, before a command removes or gives up records. */
import { createInterface } from 'node:readline/promises'
import { LossNotAcceptedError } from '../base/errors.ts'
import { sentence } from '../render/format.ts'
import { wrap } from '../render/wrap.ts'
import { forTerminal } from '../render/color.ts'

/**
 * Returns whether a user can answer a question, which needs a terminal on both stdin and stderr.
 */
export function canAsk(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY
}

/**
 * Returns whether a command should show its plan and ask before it removes the requested records.
 * It should in a terminal, unless `--yes` or `--accept-loss` was given.
 */
export function asksFirst(flags: {
  readonly 'accept-loss'?: boolean
  readonly yes?: boolean
}): boolean {
  return flags['accept-loss'] !== true && flags.yes !== true && canAsk()
}

/**
 * Asks a question on stderr, and waits for a line. Only `y` and `yes` give true. An empty line and
 * the end of the input give false.
 */
export async function agrees(question: string): Promise<boolean> {
  using lines = createInterface({ input: process.stdin, output: process.stderr })
  const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
  const answer = await Promise.race([lines.question(`${forTerminal(question)} [y/N] `), ended])
  return /^\s*y(es)?\s*$/i.test(answer)
}

/**
 * Runs `work` with the user's `acceptLoss`. If it throws LossNotAcceptedError because valid records
 * would be lost, and a user can answer, this shows the loss and asks `question`. After a yes,
 * `work` runs again with true. Otherwise the error is rethrown.
 */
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

/**
 * Describes the loss for display before the question. The error's own message ends with "nothing
 * was changed", which is removed because the user has yet to decide that.
 */
function lossText({ message }: LossNotAcceptedError): string {
  return sentence(message.replace(/; nothing was changed$/, ''))
}
