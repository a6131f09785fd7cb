/**
 * The layout of a test cluster's directory (`broker1`, `broker2`, … and `controller`), and the
 * checks that are made before a cluster continues with an existing one.
 */
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { META_PROPERTIES_NAME } from '../../storage/index.ts'
import { permitOfStart, planRecovery } from '../start/start-plan.ts'

/**
 * Returns the log directory of a broker. Its name has no hyphen, because `broker-1` would be the
 * name of a partition directory.
 */
export function brokerDirectory(dir: string, brokerId: number): string {
  return join(dir, `broker${brokerId}`)
}

export function controllerDirectory(dir: string): string {
  return join(dir, 'controller')
}

/**
 * Checks, before anything is written, that a cluster of this size can continue with what a directory holds.
 * @throws InvalidArgumentError
 */
export function checkClusterDirectory(dir: string, brokers: number): void {
  const names = existsSync(dir) ? readdirSync(dir) : []
  const hint = 'choose a new directory'
  if (names.includes(META_PROPERTIES_NAME)) {
    const message = `${dir} is the log directory of one broker, not the directory of a test cluster`
    throw new InvalidArgumentError(message, { file: dir, hint })
  }
  // The highest number among the `brokerN` directories is the size of the earlier cluster, or 0 if
  // there was none.
  const existingBrokerCount = Math.max(
    0,
    ...names.map((name) => Number(/^broker(\d+)$/.exec(name)?.[1] ?? 0)),
  )
  if (existingBrokerCount > brokers) {
    throw new InvalidArgumentError(
      `${dir} holds a cluster of ${existingBrokerCount} brokers, not of ${brokers}`,
      {
        file: dir,
        hint: `start it with ${existingBrokerCount} brokers, or ${hint}`,
      },
    )
  }
  if (existingBrokerCount > 0 && !existsSync(controllerDirectory(dir))) {
    throw new InvalidArgumentError(`${dir} has brokers, but its controller's directory is gone`, {
      file: controllerDirectory(dir),
      hint: `restore it, or ${hint}`,
    })
  }
}

/**
 * Refuses to start if the recovery of any broker would remove valid records. That broker could be
 * elected, and the other replicas would then remove them too.
 * @throws LossNotAcceptedError
 */
export function checkRecovery(dir: string, brokers: number): void {
  const logDirs = Array.from({ length: brokers }, (_, i) => brokerDirectory(dir, i + 1))
  for (const logDir of logDirs.filter((each) => existsSync(each)))
    // `planRecovery` rehearses the recovery in memory, with default topic configs. `permitOfStart`
    // throws if that would cause a loss that needs the user's consent. Its result, the list of
    // truncations that recovery may make, is not needed here.
    permitOfStart(logDir, planRecovery(logDir, { configOf: () => ({}) }), {
      acceptLoss: false,
      // Kafka's recovery would remove the valid records that follow damage without asking.
      recoversAsKafka: false,
    })
}
