import { join } from 'node:path'
import { expect, it } from 'vitest'
import { BROKER_STATES, makeLogDir } from '../../support/kafka/broker-states.ts'
import { part } from '../../support/part.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'

/** What is expected is what a real broker did: test/interop/engine/broker-starts.test.ts. */
it.each(part(BROKER_STATES, 3))(
  'says fatal if and only if a broker does not start: $name',
  (state) => {
    const logDir = join(temporaryDir(), 'data')
    makeLogDir(logDir)
    state.change(logDir)
    const { findings } = verified((state.dirs ?? ['']).map((dir) => logDir + dir))
    const fatal = findings.filter(({ severity }) => severity === 'fatal')
    const said = fatal.map(({ code, message }) => `${code}: ${message}`)
    expect({ starts: fatal.length === 0, said }).toEqual({
      starts: state.starts,
      said: state.starts ? [] : (expect.anything() as unknown),
    })
  },
)
