import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { deleteTopic } from './admin.ts'
import { checkBrokers, checkClients, checkReplicas } from './checks.ts'
import { Load, namesOf } from './load.ts'
import { SCENARIOS } from './scenarios.ts'
import type { Stage } from './stage.ts'

const KAFKATS = fileURLToPath(new URL('../../../bin/dev.js', import.meta.url))

export interface Played {
  readonly problems: readonly string[]
  /** What the clients counted, such as `records acknowledged`. */
  readonly counts: ReadonlyMap<string, number>
}

/**
 * Plays a scenario under load, heals everything, and checks what clients and replicas have.
 *
 * @param number of the load's topics: another one each time
 */
export async function play(
  stage: Stage,
  name: string,
  { rounds, number }: { readonly rounds: number; readonly number: number },
): Promise<Played> {
  const scenario = SCENARIOS[name]
  if (scenario === undefined) throw new Error(`no scenario ${name}`)
  const { isUnclean = false } = scenario
  const load = await Load.start(
    stage,
    number,
    isUnclean ? { 'unclean.leader.election.enable': 'true' } : {},
  )
  try {
    for (let round = 0; round < rounds; round++) {
      await scenario.round(stage, load.topics, round)
      await stage.moment(stage.withinSessionMs)
    }
    stage.network.heal()
    await stage.settled()
    await load.advance()
    const { known, counts } = isUnclean ? await load.stop() : await load.finish()
    const problems = [
      ...(await checkReplicas(stage)),
      ...(await checkBrokers(stage)),
      ...(known === undefined ? [] : await checkClients(stage, load.topics, known)),
    ]
    const seen = stage.watch.problems()
    if (isUnclean) stage.watch.forget()
    else problems.push(...seen)
    for (const topic of namesOf(load.topics)) await deleteTopic(stage.bootstrap, topic)
    return { problems: problems.map((problem) => `${name}: ${problem}`), counts }
  } finally {
    await load.kill()
  }
}

/** Stops all brokers in order, and lets `kafkats verify` look at what they leave. @returns what it finds */
export async function verifyDirs(stage: Stage): Promise<readonly string[]> {
  const problems: string[] = []
  for (const broker of stage.brokers) await broker.stop()
  for (const broker of stage.brokers) {
    const text = await new Promise<string>((done) => {
      execFile(process.execPath, [KAFKATS, 'verify', broker.root], (error, stdout, stderr) =>
        done(error === null ? '' : `${stdout}${stderr}`),
      )
    })
    if (text !== '') problems.push(`the directory of ${broker.name} is damaged: ${text}`)
  }
  return problems
}
