using System.CommandLine;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// <c>hyperspace completion SHELL</c>: prints a script of the folder Completion, by which the shell completes verbs and options. The script asks the
/// program itself, by the parser's directive <c>[suggest:POSITION]</c>, so that it stays right when the program changes.
/// </summary>
internal static class CompletionCommand
{
    public static Command Create() =>
        new("completion", "Print a script that completes verbs and options in a shell.")
        {
            Of("bash", "put into ~/.bashrc: source <(hyperspace completion bash)"),
            Of("zsh", "put into ~/.zshrc, after compinit: source <(hyperspace completion zsh)"),
            Of("fish", "run once: hyperspace completion fish > ~/.config/fish/completions/hyperspace.fish"),
        };

    private static Command Of(string shell, string use) =>
        new Command(shell, $"For {shell}; {use}").Does(
            async (_, cancellationToken) =>
            {
                await using var script = typeof(CompletionCommand).Assembly.GetManifestResourceStream($"completion.{shell}")!;
                await using var output = Console.OpenStandardOutput();
                await script.CopyToAsync(output, cancellationToken);
                return 0;
            }
        );
}
