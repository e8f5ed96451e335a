using System.CommandLine;
using System.Text.Json.Nodes;

namespace Hyperspace.Tests.CommandLine;

public class UsageErrorTests
{
    [Theory]
    [InlineData("invite", "Did you mean 'circle invite'?")]
    [InlineData("lessons|rm|5f1c0a7b", "Did you mean 'delete'?")]
    [InlineData("help|lesons", "Did you mean 'lessons'?")]
    [InlineData("invoke|x|{", "JSON object")]
    [InlineData("invoke|x|[1]", "JSON object")]
    [InlineData("session|begin|much", "amount")]
    [InlineData("session|begin|1|--currency|usdc", "uppercase")]
    [InlineData("start|--api-port|99999", "--api-port")]
    [InlineData("start|--profile|foo", "--profile")]
    [InlineData("start|--listen|nowhere", "--listen")]
    [InlineData("start|--relay|/ip4/127.0.0.1/tcp/1", "--relay")]
    [InlineData("start|--relay-budget|2GB", "--relay-budget")]
    [InlineData("start|--retention|0d", "--retention")]
    [InlineData("start|--ledger-retention|23h", "--ledger-retention")]
    [InlineData("start|--max-disk|5", "--max-disk")]
    [InlineData("start|--max-traffic|50", "--max-traffic")]
    [InlineData("start|--pay-settle-at|0.25", "hyperspace config set pay-settle-at VALUE")]
    [InlineData("config|set|pay-rate|many", "pay-rate")]
    [InlineData("start|--planner|openai=http://127.0.0.1:1/v1", "--planner")]
    [InlineData("start|--planner|ollama=ftp://127.0.0.1,model=m", "--planner")]
    [InlineData("start|--embedder|ollama=http://127.0.0.1:1", "--embedder")]
    [InlineData("start|--embedder|onnx=/nowhere/at/all", "model.onnx")]
    [InlineData("discover|x|--min-score|2", "--min-score")]
    [InlineData("discover|x|--max-price|much", "amount")]
    [InlineData("runs|record|not json", "JSON object")]
    [InlineData("runs|record|[1]", "JSON object")]
    [InlineData("lessons|rate|5f1c0a7b|maybe", "maybe")]
    [InlineData("matrix|register|tool|name|text", "tool")]
    [InlineData("rate|2|--peer|x", "VALUE")]
    [InlineData("lessons|list|--limit|0", "'--limit' must be an integer from 1 to 1000")]
    [InlineData("rate|NaN|--peer|x", "VALUE")]
    [InlineData("task|run|x|--timeout|30", "--timeout: Invalid duration '30'. Specify 1ms to 7d, as a whole number and a unit: ms, s, m, h or d.")]
    [InlineData("invoke|x|--timeout|11m", "--timeout: Invalid duration '11m'. Specify 1ms to 10m")]
    [InlineData("start|--deposit-idle|1w", "--deposit-idle: Invalid duration '1w'. Specify 1s to 30d")]
    [InlineData("circle|invite|team|--guest|6", "--guest: Invalid duration")]
    [InlineData("fetch|http://127.0.0.1:1|--header|x", "NAME:VALUE")]
    [InlineData("rate|1", "exactly one")]
    [InlineData("rate|1|--peer|x|--session|y", "exactly one")]
    [InlineData("tools|import|npx|-y|@scope/server", "Unknown option '-y'")]
    [InlineData("tools|import|npx|-y|@scope/server", "put -- before SERVER")]
    [InlineData("task|serve|shout|python3 shout.py", "after --")]
    public async Task Usage_error_exits_with_code_2_and_one_line(string arguments, string named)
    {
        var result = await Cli.RunInAsync(Environment.CurrentDirectory, null, arguments.Split('|', StringSplitOptions.RemoveEmptyEntries));
        Assert.Equal(2, result.ExitCode);
        Assert.Contains(named, result.Errors, StringComparison.Ordinal);
        Assert.Single(result.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        Assert.Empty(result.Output);
    }

    [Fact]
    public void No_command_accepts_an_unknown_option_as_an_argument()
    {
        const string Misspelled = "--no-such-option";
        var root = CommandTree.CreateRoot();

        // The handlers of 'mcp install' and 'mcp uninstall' validate the argument, so the parser reports no error.
        var commands = CommandTree.GetLeafCommands(root).Where(leaf => leaf.Path is not ["mcp", "install" or "uninstall"]).ToList();
        Assert.True(commands.Count > 40);
        foreach (var (path, command) in commands)
        {
            var given = command.Arguments.Select(Sample).ToList();
            var before = root.Parse([.. path, .. given]).Errors.Select(error => error.Message).ToList();
            for (var at = 0; at <= given.Count; at++)
            {
                string[] line = [.. path, .. given.Take(at), Misspelled, .. given.Skip(at)];
                Assert.Contains(root.Parse(line).Errors, error => !before.Contains(error.Message));
            }
        }

        static string Sample(Argument argument) =>
            argument.ValueType == typeof(JsonObject) ? "{}"
            : argument.ValueType == typeof(double) ? "1"
            : argument.Name == "OUTCOME" ? "success"
            : "x";
    }

    [ThoroughTheory]
    [InlineData("HYPERSPACE_API_PORT", "abc")]
    [InlineData("HYPERSPACE_PROFILE", "foo")]
    [InlineData("HYPERSPACE_LOG", "zz")]
    public async Task Invalid_environment_variable_is_a_usage_error_that_names_the_variable(string name, string value)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-usage-");
        var result = await Cli.RunAsync(
            new Dictionary<string, string> { [name] = value },
            "start",
            "--data",
            directory.FullName,
            "--listen",
            "/ip4/127.0.0.1/tcp/0"
        );
        directory.Delete(recursive: true);
        Assert.Equal(2, result.ExitCode);
        Assert.Contains(name, result.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Usage_error_is_printed_as_json_with_the_json_option()
    {
        var result = await Cli.RunAsync(null, "session", "begin", "--json");
        Assert.Equal(2, result.ExitCode);
        Assert.Equal("USAGE", JsonNode.Parse(result.Output)!["error"]!["code"]!.GetValue<string>());
    }
}
