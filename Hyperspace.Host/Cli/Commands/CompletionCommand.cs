using System.CommandLine;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// The <c>hyperspace completion SHELL</c> command, which prints a shell completion script from the Completion folder. The script gets its suggestions by
/// running this program with the command-line parser's <c>[suggest:POSITION]</c> directive. The script therefore needs no update when commands or options
/// change.
/// </summary>
internal static class CompletionCommand
{
    public static Command Create() =>
        new("completion", "Generate a shell completion script.")
        {
            CreateShellCommand("bash", "Add this line to ~/.bashrc: source <(hyperspace completion bash)"),
            CreateShellCommand("zsh", "Add this line to ~/.zshrc, after compinit: source <(hyperspace completion zsh)"),
            CreateShellCommand("fish", "Run once: hyperspace completion fish > ~/.config/fish/completions/hyperspace.fish"),
        };

    private static Command CreateShellCommand(string shell, string instructions) =>
        new Command(shell, $"Generate the completion script for {shell}. {instructions}").WithHandler(
            async (_, cancellationToken) =>
            {
                await using var script = typeof(CompletionCommand).Assembly.GetManifestResourceStream($"completion.{shell}")!;
                await using var output = Terminal.OpenStandardOutput();
                await script.CopyToAsync(output, cancellationToken);
                return 0;
            }
        );
}
