import { expect } from 'vitest'
import { runCommand } from './run-command.ts'

/** Runs a command that must exit with 0, and returns what it printed on both streams. */
export async function succeeds(
  command: Parameters<typeof runCommand>[0],
  ...argv: string[]
): Promise<string> {
  const { exitStatus, output } = await runCommand(command, argv)
  expect(exitStatus, output).toBe(0)
  return output
}
