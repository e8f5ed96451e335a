using System.CommandLine;
using System.Diagnostics;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks;

/// <summary>A command that passes its arguments to the Node.js program in the folder of the same name.</summary>
internal static class ScriptCommand
{
    public static Command Create(string folder, string description, Option<bool> json, string script = "main.mjs")
    {
        var command = new Command(folder.ToLowerInvariant(), $"{description} Run it without arguments to list its options.")
        {
            TreatUnmatchedTokensAsErrors = false,
        };
        command.SetAction(parsed =>
        {
            string[] format = parsed.GetValue(json) ? ["--json"] : [];
            using var node = Process.Start("node", [Repository.PathOf($"Hyperspace.Benchmarks/{folder}/{script}"), .. parsed.UnmatchedTokens, .. format]);
            node.WaitForExit();
            return node.ExitCode;
        });
        return command;
    }
}
