// Stands in for the package kerberos. A ticket cache or a keytab is a text file that holds a principal, or "!" and the
// message with which MIT Kerberos fails. A message of the client says who logs in to which service.
const { existsSync, readFileSync } = require('node:fs')

const encoded = (text) => Buffer.from(text).toString('base64')
const decoded = (text) => Buffer.from(text, 'base64').toString()

function contentOf(name) {
  const file = name.replace(/^FILE:/, '')
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined
}

exports.initializeClient = async (service, { principal }) => {
  const [cached, key] = [process.env.KRB5CCNAME, process.env.KRB5_CLIENT_KTNAME].map(contentOf)
  if (key !== undefined && !process.env.KRB5CCNAME.startsWith('MEMORY:'))
    throw new Error("the keytab's ticket would be written to the user's cache")
  const found = cached ?? key
  if (found === 'crash') process.exit(9)
  // The signal 0 only asks whether a process group has this id, and throws if none has.
  if (found === 'leader') process.kill(-process.pid, 0)
  if (found === 'silent') await new Promise(() => undefined)
  if (found?.startsWith('!'))
    throw new Error(
      `Unspecified GSS failure.  Minor code may provide more information: ${found.slice(1)}`,
    )
  if (found === undefined) throw new Error('No Kerberos credentials available')
  if (found !== (principal ?? found)) throw new Error(`Can't find client principal ${principal}`)
  return {
    contextComplete: false,
    async step(challenge) {
      this.contextComplete = decoded(challenge) === 'accepted'
      return this.contextComplete ? null : encoded(`${found} to ${service}`)
    },
    async unwrap(challenge) {
      if (decoded(challenge) !== 'layers') throw new Error('A token had an invalid MIC')
    },
    wrap: async (message) => message,
  }
}
