using System.CommandLine;
using System.Diagnostics;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks;

/// <summary>The <c>jobs</c> command, which passes its arguments to the Node.js program in the <c>Jobs</c> folder.</summary>
internal static class JobsCommand
{
    public static Command Create(Option<bool> json)
    {
        var command = new Command("jobs", "Time jobs with more work than workers, beside BullMQ. Run it without arguments to list its options.")
        {
            TreatUnmatchedTokensAsErrors = false,
        };
        command.SetAction(parsed =>
        {
            string[] format = parsed.GetValue(json) ? ["--json"] : [];
            using var node = Process.Start("node", [Repository.PathOf("Hyperspace.Benchmarks/Jobs/main.mjs"), .. parsed.UnmatchedTokens, .. format]);
            node.WaitForExit();
            return node.ExitCode;
        });
        return command;
    }
}
