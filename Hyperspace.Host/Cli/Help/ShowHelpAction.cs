using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Help;

/// <summary>
/// Prints the help for <c>--help</c>. This action replaces the built-in one, because System.CommandLine has no public way to customize the help layout.
/// </summary>
internal sealed class ShowHelpAction(bool showsAll) : SynchronousCommandLineAction
{
    public override bool ClearsParseErrors => true;

    /// <summary>Makes <c>--help</c> use this action for the root command and all its subcommands.</summary>
    public static void AddTo(RootCommand root)
    {
        var help = root.Options.OfType<HelpOption>().Single();
        help.Description = "Show help for the command.";
        help.Action = new ShowHelpAction(showsAll: false);
        root.Options.Insert(
            1,
            new HelpOption("--help-all") { Description = "Show help with all commands and options.", Action = new ShowHelpAction(showsAll: true) }
        );
        root.Options.OfType<VersionOption>().Single().Description = "Show the version.";
    }

    public override int Invoke(ParseResult parseResult)
    {
        parseResult.InvocationConfiguration.Output.Write(HelpText.Format(parseResult.CommandResult.Command, Print.Width, showsAll));
        return 0;
    }
}
