using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.CommandLine;

public sealed class CliErrorTranslatorTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    // Messages name these methods unchanged, because the command line has no equivalent. node.watch appears only in a subscription key.
    private static readonly string[] MethodsWithoutCommand =
    [
        "learning.context",
        "learning.beginReflection",
        "bridge.announceA2AAgent",
        "node.watch",
        "rpc.discover",
        "tool.cancel",
        "tool.recover",
        "tool.stream",
    ];

    [Theory]
    [InlineData("task get x1", "Not found. Call recursive.list to list the tasks.", "Not found. Run 'hyperspace task list' to list the tasks.")]
    [InlineData("channel get x1", "Call micropayments.channel.list.", "Run 'hyperspace channel list'.")]
    [InlineData("invoke x1 {}", "Pass maxPrice. Increase timeoutMs.", "Pass --max-price. Increase --timeout.")]
    [InlineData("discover x1", "'limit' exceeds the limit.", "--limit exceeds the limit.")]
    [InlineData("notes delete", "Specify one of id, sessionId or all: true.", "Specify one of id, --session or --all.")]
    [InlineData("task run x1", "BUDGET_EXCEEDED: Too expensive.", "BUDGET_EXCEEDED: Too expensive. Run the task with a higher --budget.")]
    [InlineData("invoke x1 {}", "BUDGET_EXCEEDED: Too expensive.", "BUDGET_EXCEEDED: Too expensive. Pass a higher --budget.")]
    [InlineData("task resume x1", "BUDGET_EXCEEDED", "BUDGET_EXCEEDED Pass a higher --budget. The default is the unspent budget of the last failed task.")]
    [InlineData("tools import x1", "Output:\r\nError\u001b\nUse allowRead.", "Output:\n  Error\\u001b\n  Use --allow-read.")]
    public void Message_names_commands_and_options(string line, string message, string expected) =>
        Assert.Equal(expected, CliErrorTranslator.FormatError(CommandTree.CreateRoot().Parse(line), message));

    [Theory]
    [InlineData("runs record {}", "Record the run without a sessionId.")]
    [InlineData("tools remove memory.list", "The tool memory.list is in use.")]
    [InlineData("invoke x1 {}", "Cannot fetch https://node.info/tool.list for sessionId 7.")]
    [InlineData("invoke x1 {} --session s1", "BUDGET_EXCEEDED: Too expensive.")]
    public void Message_without_an_equivalent_is_unchanged(string line, string message) =>
        Assert.Equal(message, CliErrorTranslator.FormatError(CommandTree.CreateRoot().Parse(line), message));

    [Fact]
    public void Every_method_named_in_a_message_has_a_command_or_an_exemption()
    {
        var root = Repository.Root;
        string[] folders = ["Hyperspace.Actors", "Hyperspace.Contracts", "Hyperspace.Host/Api", "Hyperspace.Host/Process"];
        var words = folders
            .SelectMany(folder => Directory.EnumerateFiles(Path.Combine(root, folder), "*.cs", SearchOption.AllDirectories))
            .SelectMany(File.ReadLines)
            .Where(line => !line.TrimStart().StartsWith("//", StringComparison.Ordinal))
            .SelectMany(line => Regex.Matches(line, @"""(\\.|[^""\\])*"""))
            .Where(literal => literal.Value.Contains(' ', StringComparison.Ordinal))
            .SelectMany(literal => Regex.Matches(literal.Value, @"\w+(\.\w+)+"))
            .Select(word => word.Value);
        var named = peer.Methods.Select(method => method.Name).Intersect(words).ToList();
        Assert.Contains("recursive.list", named);
        var commands = CommandTree.CreateRoot();
        Assert.All(named.Except(MethodsWithoutCommand), method => Assert.NotNull(CliErrorTranslator.FindCommand(commands, method)));
    }

    [Fact]
    public void Every_replacement_maps_an_existing_method_to_an_existing_command()
    {
        var root = CommandTree.CreateRoot();
        var lines = peer.Methods.Select(method => CliErrorTranslator.FindCommand(root, method.Name)).OfType<string>();
        Assert.All(lines, line => Assert.Equal(line.Split(" --")[0], root.Parse(line).CommandResult.Command.GetPath()));
    }

    [Fact]
    public async Task Error_names_a_command_as_text_and_the_method_as_json()
    {
        string[] line = ["task", "get", "missing", "--data", peer.DataDirectory];
        Assert.Contains("'hyperspace task list'", (await Cli.RunAsync(null, line)).Errors, StringComparison.Ordinal);
        var json = JsonNode.Parse((await Cli.RunAsync(null, [.. line, "--json"])).Output)!;
        Assert.Contains("recursive.list", json["error"]!["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }
}
