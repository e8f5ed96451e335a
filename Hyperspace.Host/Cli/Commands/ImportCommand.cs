using System.CommandLine;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace lessons import</c> command, which imports instruction files after the user confirms.</summary>
internal static class ImportCommand
{
    public static Command Create()
    {
        var file = new Argument<string?>("FILE")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description = "An instruction file such as AGENTS.md, or a folder (default: this project's instruction files and your agents' memory files).",
        };
        var share = new Option<bool>("--share") { Description = "Send each lesson to the circle of its own project (default: everything stays private)." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Import without asking for confirmation." };
        var audience = new Option<string?>("--audience") { Description = "The recipients: private, or the name of the project's circle (default: private)." };
        return new Command("import", "Import lessons from instruction files. Shows a preview and asks for confirmation.") { file, share, audience, yes }.Runs(
            cli => RunAsync(cli, new ImportOptions(cli.Get(file), cli.Get(audience), cli.Get(share), cli.Get(yes)))
        );
    }

    private static async Task RunAsync(CommandContext cli, ImportOptions options)
    {
        var path = options.Path;
        var target = options.Target;
        if (target != "private" && ApiClient.User != CallerKind.Person)
        {
            throw new CommandException(
                "Only a person can share an import. Import privately, or ask the user to run this in their own terminal.",
                ErrorCodes.OperationDenied
            );
        }

        var imported = new ImportLog(cli.Data);
        var instructions = await InstructionImport.PlanAsync(cli.Data, imported, path, target, cli.Token);
        if (!cli.IsJson)
        {
            instructions.ForEach(project => project.PrintPreview());
        }

        var failures = instructions.SelectMany(project => project.Failures).ToList();
        Print.Notices(failures);
        cli.ExitCode = failures.Count > 0 ? 1 : 0;

        var added = instructions.Sum(project => project.Added.Count);
        var removed = instructions.Sum(project => project.Removed.Count);
        if (added + removed == 0 || !IsConfirmed(cli, options))
        {
            var message = instructions.Count > 0 ? "Nothing was recorded." : $"No instruction files found in {path ?? "this project"}. Pass a file or folder.";
            await cli.ReportAsync(new { recorded = false, instructions }, message);
            return;
        }

        using (ProgressIndicator.Start("Importing"))
        {
            foreach (var project in instructions)
            {
                var refused = await project.ApplyAsync(cli.Data, imported, cli.Token);
                added -= refused;
            }
        }

        await cli.ReportAsync(
            new { recorded = true, instructions },
            $"Added {added} lessons from instruction files and removed {removed}. See 'hyperspace lessons list'.",
            target == "private" ? "The additions are private. To send them to your team, run 'hyperspace lessons import' with --share." : null
        );
    }

    private static bool IsConfirmed(CommandContext cli, ImportOptions options) => options.SkipsConfirmation || (!cli.IsJson && Confirm());

    private static bool Confirm()
    {
        if (Terminal.IsInputRedirected)
        {
            Print.Lines("Cannot ask for confirmation because standard input is not a terminal. Pass --yes to import.");
            return false;
        }

        Terminal.Out.Write("Import? [y/N] ");
        return Terminal.In.ReadLine()?.Trim().ToLowerInvariant() is "y" or "yes";
    }

    private sealed record ImportOptions(string? Path, string? Audience, bool Shares, bool SkipsConfirmation)
    {
        /// <summary>The recipients of all lessons, or null if each lesson goes to the circle of its own project.</summary>
        public string? Target => Audience ?? (Shares ? null : "private");
    }
}
