import { Flags } from '@oclif/core'
import { BaseCommand } from '../cli/base/base-command.ts'
import { packagedFile } from '../base/platform/packaged-files.ts'

export default class Version extends BaseCommand {
  static override summary = 'Print the version.'
  static override description = 'Prints the same as "<%= config.bin %> --version".'
  static override examples = [
    { description: 'Print the version.', command: '<%= config.bin %> version' },
    { description: 'Find the manual.', command: '<%= config.bin %> version --verbose' },
  ]
  static override flags = {
    verbose: Flags.boolean({
      summary:
        'Also show what computes checksums, where the docs are, and whether compiled code is in use.',
    }),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Version)
    if (!flags.verbose) return this.print(this.config.userAgent)
    const { verboseVersion } = await import('../render/version.ts')
    const { findCodeStatus } = await import('../cli/start/code-status.ts')
    this.print(verboseVersion(this.config.pjson, packagedFile('./'), findCodeStatus()))
  }
}
