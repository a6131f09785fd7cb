import { MAX_USER_NAME_LENGTH, type SaslExchange, type SaslStep } from './sasl-exchange.ts'

/**
 * The server's side of SASL PLAIN, in which the client sends one token with its name and its
 * password in clear text.
 *
 * RFC 4616. Kafka: common/security/plain/internals/PlainSaslServer.java
 */
export class PlainExchange implements SaslExchange {
  readonly #isPassword: (name: string, password: string) => Promise<boolean>

  constructor(isPassword: (name: string, password: string) => Promise<boolean>) {
    this.#isPassword = isPassword
  }

  nameTried(token: Buffer): string {
    // The name is copied, because a V8 substring would keep the whole token alive.
    return Buffer.from(token.toString('utf8').split('\0', 2)[1] ?? '').toString()
  }

  async step(token: Buffer): Promise<SaslStep> {
    const [authzid = '', user = '', password = '', ...more] = token.toString('utf8').split('\0')
    const isValid =
      more.length === 0 && user !== '' && user.length <= MAX_USER_NAME_LENGTH && password !== ''
    if (!isValid || (authzid !== '' && authzid !== user)) return { kind: 'failed', user }
    return (await this.#isPassword(user, password))
      ? { kind: 'done', token: Buffer.alloc(0), user }
      : { kind: 'failed', user }
  }
}
