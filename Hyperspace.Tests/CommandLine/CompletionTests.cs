using Hyperspace.Host.Process;

namespace Hyperspace.Tests.CommandLine;

/// <summary>What <c>hyperspace completion bash</c> prints, in a bash that is asked as the Tab key asks it.</summary>
public class CompletionTests
{
    /// <summary>The Tab key gives the function the line, the place in it, and the words.</summary>
    private const string Tab = """
        hyperspace() { dotnet "$program" "$@"; }
        source <(hyperspace completion bash)
        COMP_LINE=$line COMP_POINT=${#line}
        read -ra COMP_WORDS <<<"$line"
        [[ $line == *" " ]] && COMP_WORDS+=("")
        COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _hyperspace
        echo "${COMPREPLY[*]}"
        """;

    [SkippableTheory]
    [InlineData("hyperspace sta", "start status")]
    [InlineData("~/.local/bin/hyperspace channel ", "close get list open pay topup")]
    [InlineData("hyperspace start --prof", "--profile")]
    [InlineData("hyperspace start --profile re", "relay")]
    [InlineData("hyperspace fetch http", "")]
    public async Task Bash_completes_verbs_options_and_their_values(string line, string completed)
    {
        Skip.If((await Shell.RunAsync("command -v bash", new Dictionary<string, string>())).ExitCode != 0, "There is no bash here.");
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = Environment.GetEnvironmentVariable("PATH")!,
            ["HOME"] = Path.GetTempPath(),
            ["program"] = typeof(PeerProcess).Assembly.Location,
            ["line"] = line,
            ["script"] = Tab,
        };
        Assert.Equal(completed + "\n", await Shell.OutputAsync("bash -c \"$script\"", environment));
    }
}
