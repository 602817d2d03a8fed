import { type Command, Option } from 'commander';
import { describeDefault, flagOf, type OptionTable } from '../base/options.ts';

/** Adds a flag for each option in the table, and `--json`. The API parses their values. */
export function addOptions(command: Command, table: OptionTable): Command {
  for (const definition of Object.values(table)) {
    const { name, type, backend, group = 'Options' } = definition;
    const description = backend === undefined ? definition.description : `${backend} only: ${definition.description}`;
    const defaultText = describeDefault(definition);
    const option = new Option(
      `${flagOf(name)}${type.placeholder === null ? '' : ` <${type.placeholder}>`}`,
      defaultText === undefined ? description : `${description} (default: ${defaultText})`,
    ).helpGroup(`${group}:`);
    command.addOption(type.isRepeatable ? option.argParser(collectValues) : option);
  }
  return command.option('--json', 'print one JSON document instead of text');
}

/** Collects the values of a repeatable flag. */
export function collectValues(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value];
}

/** The options of a command, as commander returns them. */
export type WithJsonFlag<Options> = Options & { readonly json?: boolean };

/** The callback through which a CLI command sets the process's exit status. */
export type Exit = (status: number) => void;
