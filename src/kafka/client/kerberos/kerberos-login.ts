/** The login with Kerberos: which ticket or keytab a properties file names, and why it fails. */
import { accessSync, constants } from 'node:fs'
import { resolve } from 'node:path'
import { InvalidConfigError, type KafkatsError } from '../../../base/errors.ts'
import { systemErrorReason } from '../../../base/platform/system-errors.ts'
import { isWindows } from '../../../base/platform/system.ts'
import type { ClientConfigValues } from '../config-values.ts'
import type { KerberosLogin } from '../credentials.ts'
import { LoginDeferredError, refusal } from '../refusal.ts'
import { GssapiProcess } from './gssapi-process.ts'
import { findKerberosPackage, installationHint } from './kerberos-package.ts'

interface KerberosSettings {
  readonly serviceName: string
  /** The default is the principal of the ticket cache, or the first one in the keytab. */
  readonly principal: string | undefined
  /** The variables for each source of a ticket, in the order in which the sources are tried. */
  readonly sources: readonly { KRB5CCNAME?: string; KRB5_CLIENT_KTNAME: string }[]
  readonly keytab: string | undefined
}

const KDC_IS_SILENT = /Cannot contact any KDC/
const NO_TICKET = /No Kerberos credentials|Can't find client principal|No credentials cache/
/** The hints for the messages of MIT Kerberos, whose error codes the package does not pass on. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/Clock skew|not yet valid/, "set the clock of this machine to that of Kerberos' KDC"],
  [/Ticket expired|credential has expired/, 'run kinit, or name a keytab in the file'],
  [
    /^Server .* not found/,
    "sasl.kerberos.service.name and the broker's host name must be those of its principal",
  ],
  [
    /Preauthentication failed|integrity check failed/,
    "the keytab does not have the principal's current key",
  ],
  [/KDC|realm/, 'check the realm and its kdc in /etc/krb5.conf, or in the file of KRB5_CONFIG'],
]

/**
 * Creates the GSSAPI login. No `sasl.kerberos.kinit.cmd` is run: Kerberos' library takes tickets
 * from a keytab itself.
 *
 * @param options the options of the login module in `sasl.jaas.config`
 * @throws InvalidConfigError
 */
export function kerberosLoginOf(
  values: ClientConfigValues,
  options: ClientConfigValues,
): KerberosLogin {
  const settings = settingsOf(values, options)
  const path = findKerberosPackage()
  const processes = settings.sources.map((env) => new GssapiProcess(path, env))
  let hasLoggedIn = false
  return {
    mechanism: 'GSSAPI',
    async exchange(host, send, closed) {
      const service = `${settings.serviceName}${isWindows() ? '/' : '@'}${host}`
      let problem = ''
      for (const each of processes) {
        using login = each.begin(service, settings.principal, closed)
        let answer = await login.next('')
        const hasTicket = 'message' in answer
        while ('message' in answer) {
          const challenge = await send(Buffer.from(answer.message, 'base64'))
          if (answer.isLast) return void (hasLoggedIn = true)
          answer = await login.next(challenge.toString('base64'))
        }
        problem = answer.problem
        if (hasTicket) break
      }
      const [reason, hint] = explained(problem, settings)
      const message = `the Kerberos login to ${settings.serviceName}/${host} failed: ${reason}`
      // A command that has run for days with a keytab should outlast a restart of the KDC.
      if (hasLoggedIn && settings.keytab !== undefined && KDC_IS_SILENT.test(problem))
        throw new LoginDeferredError(message, { hint })
      throw refusal('SASL_AUTHENTICATION_FAILED', message, { hint })
    },
    rejection: (message): KafkatsError =>
      refusal('SASL_AUTHENTICATION_FAILED', message, {
        hint: `either the clocks of this machine and the broker differ by minutes, or the broker has no current key for the service "${settings.serviceName}" (sasl.kerberos.service.name); its log says which`,
      }),
  }
}

/** Java: com.sun.security.auth.module.Krb5LoginModule, which tries the cache before the keytab. */
function settingsOf({ get }: ClientConfigValues, options: ClientConfigValues): KerberosSettings {
  const isOn = (name: string): boolean => options.get(name)?.toLowerCase() === 'true'
  const named =
    (isOn('useKeyTab') ? options.get('keyTab') : undefined) ?? get('sasl.kerberos.keytab')
  const cache = isOn('useTicketCache') ? options.get('ticketCache') : undefined
  if (isWindows() && (named ?? cache) !== undefined) {
    throw new InvalidConfigError('on Windows, kafkats cannot use a keytab or a ticket cache file', {
      hint: 'remove it from the file to log in as the user of Windows',
    })
  }
  const file = named ?? (process.env['KRB5_CLIENT_KTNAME'] || undefined)
  const keytab = file === undefined ? undefined : resolve(file.replace(/^file:/i, ''))
  // With a keytab the library would write a new ticket into the cache, so each source has only one
  // of the two, and the other is in memory.
  const ofCache = {
    ...(cache !== undefined && { KRB5CCNAME: cache }),
    KRB5_CLIENT_KTNAME: 'MEMORY:',
  }
  const ofKeytab = { KRB5CCNAME: 'MEMORY:kafkats', KRB5_CLIENT_KTNAME: `FILE:${keytab}` }
  // Many files have the service name in both places, so both count as used.
  const serviceName = get('sasl.kerberos.service.name') ?? 'kafka'
  return {
    serviceName: options.get('serviceName') ?? serviceName,
    // librdkafka uses its principal only to take a ticket from the keytab.
    principal: options.get('principal') ?? (named && get('sasl.kerberos.principal')),
    sources: [
      ...(named === undefined || isOn('useTicketCache') ? [ofCache] : []),
      ...(keytab === undefined ? [] : [ofKeytab]),
    ],
    keytab,
  }
}

/** Returns the cause of a failure in the last source that was tried, and a hint. */
function explained(
  problem: string,
  { keytab, principal }: KerberosSettings,
): readonly [reason: string, hint: string | undefined] {
  if (problem.includes('kerberos.node'))
    return ['the npm package kerberos lacks its native module', installationHint()]
  // GSSAPI puts a general sentence before the cause.
  const reason = problem.replace(
    /^(Unspecified GSS failure|No credentials were supplied)[^:]*: /,
    '',
  )
  if (!NO_TICKET.test(reason)) return [reason, HINTS.find(([cause]) => cause.test(reason))?.[1]]
  if (keytab === undefined)
    return [`there is no ticket: ${reason}`, 'run kinit, or name a keytab in the file']
  // The library reports every useless keytab as an empty ticket cache.
  try {
    accessSync(keytab, constants.R_OK)
  } catch (error) {
    return [`the keytab ${keytab} cannot be read: ${systemErrorReason(error)}`, undefined]
  }
  return [
    `${keytab} has no key for ${principal ?? 'any principal'}`,
    'klist -k lists the keys of a keytab',
  ]
}
