using System.CommandLine;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Help;

/// <summary>The <c>help</c> and <c>version</c> commands.</summary>
internal static class HelpCommands
{
    public static Command Help()
    {
        var path = new Argument<string[]>("COMMAND") { Description = "The command to describe, such as 'lessons add'." };
        return new Command("help", "Show help for a command.") { path }.Runs(cli =>
        {
            Command command = ((CommandRoot)cli.Parsed.RootCommandResult.Command).Load();
            foreach (var word in cli.Get(path))
            {
                command = command.Subcommands.FirstOrDefault(child => child.Name == word)
                    ?? throw CommandException.Usage($"{CommandSuggestions.Describe(command, word)} See '{command.GetFullName()} --help'.");
            }

            return Terminal.Out.WriteAsync(HelpText.Format(command, Print.Width, showsAll: false));
        });
    }

    public static Command Version() =>
        new Command("version", "Show the version.").Runs(cli => cli.ReportAsync(new { Version = ProductVersion.Current }, ProductVersion.Current));
}
