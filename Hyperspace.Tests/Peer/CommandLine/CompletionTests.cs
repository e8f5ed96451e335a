using Hyperspace.Host.Process;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the script from <c>hyperspace completion bash</c> by simulating the Tab key in bash.</summary>
[ThoroughClass]
[Nightly]
public class CompletionTests
{
    /// <summary>A script that simulates the Tab key by passing the line, the cursor position and the words to the completion function.</summary>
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
    public async Task Bash_completes_commands_options_and_option_values(string line, string completed)
    {
        Skip.If((await Shell.RunAsync("command -v bash", new Dictionary<string, string>())).ExitCode != 0, "bash is not installed.");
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
