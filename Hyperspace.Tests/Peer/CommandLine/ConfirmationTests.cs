using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.CommandLine;

public sealed class ConfirmationTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Theory]
    [InlineData("--all")]
    [InlineData("--session s1")]
    public async Task Bulk_delete_without_a_terminal_requires_yes(string selection)
    {
        var id = await StoreNoteAsync();
        var refused = await RunAsync($"notes delete {selection}");
        Assert.Equal(2, refused.ExitCode);
        Assert.Contains("--yes", refused.Errors, StringComparison.Ordinal);
        Assert.Contains(id, (await RunAsync("notes list --json")).Output, StringComparison.Ordinal);

        Assert.Equal(0, (await RunAsync($"notes delete {selection} --yes")).ExitCode);
        Assert.DoesNotContain(id, (await RunAsync("notes list --json")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Deleting_one_note_needs_no_confirmation() => Assert.Equal(0, (await RunAsync($"notes delete {await StoreNoteAsync()}")).ExitCode);

    private async Task<string> StoreNoteAsync() =>
        JsonNode.Parse((await RunAsync($"notes add {Guid.NewGuid()} --session s1 --json")).Output)!["id"]!.GetValue<string>();

    private Task<CliResult> RunAsync(string line) => Cli.RunAsync(null, [.. line.Split(' '), "--data", peer.DataDirectory]);
}
