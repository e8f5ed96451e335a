using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

[ThoroughClass]
public sealed class NameResolverTests(SampleTeam team) : IClassFixture<SampleTeam>
{
    private readonly NameResolver _resolver = new(team.Ada.Api, CancellationToken.None);

    [ThoroughFact]
    public async Task Tool_name_means_the_own_tool_then_a_members_and_never_a_strangers()
    {
        Assert.Equal($"{team.Ada.Id}/echo", await FindToolAsync("echo"));
        Assert.Equal($"{team.Bob.Id}/echo", await FindToolAsync("bobs-macbook-pro/echo"));
        Assert.Equal($"{team.Bob.Id}/translate", await FindToolAsync("translate"));
        Assert.Equal($"{team.Stranger.Id}/translate", await FindToolAsync($"{team.Stranger.Id}/translate"));
        Assert.Equal(ErrorCodes.ToolNotFound, (await Assert.ThrowsAsync<CommandException>(() => FindToolAsync("weather"))).Code);
    }

    [Fact]
    public async Task Ambiguous_tool_name_lists_the_candidates()
    {
        var error = await Assert.ThrowsAsync<CommandException>(() => FindToolAsync("lint"));
        Assert.EndsWith("Pass one of: bobs-macbook-pro/lint, build-server/lint", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resolving_a_name_approves_no_price()
    {
        await Eventually.PollAsync(() => team.Server.CallAsync(new ToolList(IncludeCircles: true)), tools => tools.Any(tool => tool.Name == "translate"));

        var result = await Cli.RunAsync(null, "invoke", "translate", """{"number":9}""", "--data", team.Server.DataDirectory);

        Assert.Contains("--max-price", result.Errors, StringComparison.Ordinal);
        Assert.Equal(0, (await team.Server.CallAsync(new LedgerToday())).Spent);
    }

    [Fact]
    public async Task Payee_name_means_the_member_and_no_part_of_a_strangers_id_is_expanded()
    {
        Assert.Equal(team.Bob.Id, (await _resolver.ResolveAsync(new MicropaymentsChannelOpen(team.Stranger.Name, 1m))).Payee);
        foreach (var part in (string[])[team.Stranger.Id[..20], team.Stranger.Id[^6..], "bobs"])
        {
            Assert.Equal(part, (await _resolver.ResolveAsync(new MicropaymentsChannelOpen(part, 1m))).Payee);
        }
    }

    [Fact]
    public void Member_named_after_another_peer_is_printed_by_id() =>
        Assert.Equal(team.Bob.Id, PeerNames.Replace(team.Bob.Id, [new(team.Bob.Id, team.Stranger.Id, IsSelf: false)]));

    [Fact]
    public async Task Prefix_finds_every_channel_except_one_that_a_stranger_opened()
    {
        var channels = await team.Ada.CallAsync(new MicropaymentsChannelList());
        Assert.Contains(channels, channel => channel.PeerId == team.Stranger.Id);
        foreach (var channel in channels)
        {
            var resolved = await _resolver.ResolveAsync(new MicropaymentsChannelClose(channel.ChannelId![..10]));
            Assert.Equal(channel.PeerId != team.Stranger.Id, resolved.ChannelId == channel.ChannelId);
        }
    }

    private async Task<string> FindToolAsync(string name) => (await _resolver.ResolveAsync(new ToolInvoke(name, "session"))).ToolId;
}
