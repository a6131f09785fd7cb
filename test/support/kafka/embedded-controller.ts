import { Controller, type ControllerOptions } from '../../../src/server/controller/controller.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import { atEndOfTest } from '../cleanup.ts'
import { temporaryDir } from '../dirs/temporary.ts'

/** The controller of a test cluster without any broker. No session expires, and it ends with the test. */
export async function embeddedController(
  options: Partial<ControllerOptions> = {},
): Promise<Controller> {
  const defaults = {
    dir: temporaryDir(),
    config: new BrokerConfig(),
    sessionTimeoutMs: 3_600_000,
  }
  const controller = await Controller.start({ ...defaults, ...options })
  atEndOfTest(() => controller.close())
  return controller
}
