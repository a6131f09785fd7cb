import { expect, it } from 'vitest'
import { ClientConfigValues } from '../../../src/kafka/client/config-values.ts'
import { tokenLoginOf } from '../../../src/kafka/client/oauth.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { tokenEndpoint } from '../../support/server/token-endpoint.ts'

it("gives the endpoint's reason for refusing an empty secret", async () => {
  const port = await listenForTest(tokenEndpoint('app', 's3cret').server)
  const options = new ClientConfigValues(
    new Map([
      ['oauth.token.endpoint.uri', `http://127.0.0.1:${port}/token`],
      ['clientId', 'app'],
      ['clientSecret', ''],
    ]),
  )
  const { token } = await tokenLoginOf(() => undefined, options)
  await expect(token()).rejects.toThrow('issued no token: 401 invalid_client')
})
