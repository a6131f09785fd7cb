/** What is known of the user. In a container there may be no account, no HOME and no SHELL. */
import { homedir, type UserInfo, userInfo } from 'node:os'
import { win32 } from 'node:path'
import { isWindows } from './system.ts'

function findAccount(): UserInfo<string> | undefined {
  try {
    return userInfo()
  } catch {
    return undefined
  }
}

export function findHomeDirectory(): string | undefined {
  try {
    return homedir() || findAccount()?.homedir
  } catch {
    return undefined
  }
}

/** The name of the user's shell, such as `bash`, `powershell` or `cmd`. No process is started to find it, so it is a guess. */
export function userShell(): string {
  const path = process.env['SHELL'] || (isWindows() ? windowsShell() : findAccount()?.shell) || 'sh'
  // The rules of Windows take both kinds of slash.
  const name = win32.basename(path.toLowerCase(), '.exe')
  return name === 'pwsh' ? 'powershell' : name
}

/** Git Bash sets MSYSTEM. PowerShell adds the user's own modules to the two directories that Windows sets for every process. */
function windowsShell(): string {
  const { MSYSTEM, PSModulePath = '' } = process.env
  if (MSYSTEM !== undefined) return 'bash'
  const hasOwnModules = PSModulePath.split(';').some(
    (dir) => /\\(Windows)?PowerShell\\Modules\\?$/i.test(dir) && !/\\Program Files/i.test(dir),
  )
  return hasOwnModules ? 'powershell' : 'cmd'
}

/** Whether the user's shell lacks the syntax and the tools of Unix. */
export function hasWindowsShell(): boolean {
  return isWindows() && ['cmd', 'powershell'].includes(userShell())
}
