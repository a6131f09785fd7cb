import { devNull } from 'node:os'
import { skipProxyOnLoopback } from '../loopback.ts'

export const DUMMY_LOGIN = { id: 'test', secret: 'test-secret' }

/** Gives the AWS SDK of this process and its children dummy credentials, an endpoint on loopback, and no way to find others. */
export function useDummyAws(endpoint: string): void {
  for (const name of Object.keys(process.env)) {
    if (name.startsWith('AWS_')) Reflect.deleteProperty(process.env, name)
  }
  skipProxyOnLoopback()
  Object.assign(process.env, {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: DUMMY_LOGIN.id,
    AWS_SECRET_ACCESS_KEY: DUMMY_LOGIN.secret,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
  })
}
