import { readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import { expect } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import type { PartitionStates } from '../../../src/operations/diff/cluster.ts'
import { type CommandRun, runCommand } from '../run-command.ts'

const schema = readFileSync(new URL('../../../schemas/diff--cluster.json', import.meta.url), 'utf8')
const validate = new Ajv().compile(JSON.parse(schema) as object)

export interface Judged extends CommandRun {
  /** Their offsets are numbers, as JSON gives them. */
  readonly partitions: readonly PartitionStates[]
  /** For each partition the ranked replicas, as `broker state[@offset/epoch] -lostRecords`. */
  readonly states: readonly string[]
}

/** Runs `diff --json` on a cluster, and checks the result against its schema. */
export async function judged(...argv: string[]): Promise<Judged> {
  const run = await runCommand(Diff, [...argv, '--json'])
  const result = JSON.parse(run.stdout) as Pick<Judged, 'partitions'>
  validate(result)
  expect(validate.errors, run.output).toBeNull()
  const states = result.partitions.map(({ replicas }) =>
    replicas
      .map(({ broker, state, divergence, lost }) => {
        const at = divergence === null ? '' : `@${divergence.offset}/${divergence.epoch}`
        return `${broker} ${state}${at} -${lost.records}`
      })
      .join(', '),
  )
  return { ...run, ...result, states }
}
