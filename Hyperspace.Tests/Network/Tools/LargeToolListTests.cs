using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests tool lists that exceed one capability record.</summary>
[ThoroughClass]
public sealed class LargeToolListTests : VirtualTimeTest
{
    private static readonly string Description = new('d', 1000);
    private static readonly string Schema = $$"""{"type":"object","title":"{{new string('s', 1000)}}"}""";

    [ThoroughFact]
    [Nightly]
    public Task Teammate_receives_the_largest_list() => Teammate_receives_every_tool_whole_also_after_a_restart_and_loses_the_removed_ones(ToolLimits.MaxTools);

    [Theory]
    [InlineData(70)]
    public async Task Teammate_receives_every_tool_whole_also_after_a_restart_and_loses_the_removed_ones(int count)
    {
        var seller = await Network.StartAsync("seller");
        var teammate = await Network.StartAsync("teammate");
        await RegisterAsync(seller, count);
        await Network.CreateCircleAsync([seller, teammate]);

        await ExpectAsync(count);
        await teammate.RestartAsync();
        await ExpectAsync(count);

        for (var number = 1; number < count; number++)
        {
            await seller.CallAsync(new ToolUnregister($"tool-{number}"));
        }

        await ExpectAsync(1);

        Task ExpectAsync(int expected) => Network.PollAsync(() => teammate.CallAsync(new AgentTools()), tools => tools.Count == expected && tools.All(IsWhole));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(40)]
    public async Task Stranger_finds_the_last_tool_and_fetches_its_schema_by_name(int delayMs)
    {
        var seller = await Network.StartAsync("seller");
        var stranger = await Network.StartAsync("stranger");
        await RegisterAsync(seller, 100);
        Network.GetLink(seller, stranger).Delay = TimeSpan.FromMilliseconds(delayMs);
        await stranger.ConnectAsync(seller);

        Assert.True(IsWhole(Assert.Single(await stranger.CallAsync(new AgentTools([$"{seller.Id}/tool-99"])))));
    }

    private static bool IsWhole(Tool tool) => tool.Description == Description && tool.InputSchema?.GetRawText() == Schema;

    private static async Task RegisterAsync(TestPeer seller, int count)
    {
        for (var number = 0; number < count; number++)
        {
            await seller.CallAsync(
                new ToolRegister($"tool-{number}", Description, JsonElement.Parse(Schema), new("http", "http://127.0.0.1:9/"), Audience: "public")
            );
        }
    }
}
