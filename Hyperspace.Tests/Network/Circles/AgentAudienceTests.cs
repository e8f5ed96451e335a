using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that no command or expiry silently takes a running agent's lessons away.</summary>
[ThoroughClass]
public sealed class AgentAudienceTests : VirtualTimeTest
{
    private const string Lesson = "Amounts of refunds are in cents.";
    private static readonly AgentStep Step = new(Tools: ["refund"]);

    [Fact]
    public async Task Running_agent_keeps_its_lessons_after_a_second_circle_and_is_warned_of_a_switch()
    {
        var peer = await StartTeamAsync();
        await peer.CallAsync(Step);

        await peer.CallAsync(new CircleCreate("staging"));
        await peer.RestartAsync();

        var guidance = await peer.CallAsync(Step);
        Assert.Contains(Lesson, guidance.Instructions);
        Assert.Empty(guidance.Warnings);

        await peer.CallAsync(new CircleSetDefault("staging"));
        Assert.Contains("instead of 'team'", Assert.Single((await peer.CallAsync(Step)).Warnings));
    }

    [Fact]
    public async Task Agent_that_starts_in_an_unbound_project_is_warned()
    {
        var peer = await StartTeamAsync();
        await peer.CallAsync(new CircleCreate("staging"));
        await peer.CallAsync(new CircleLeave(TestNetwork.CircleName));

        Assert.Contains("not bound to a circle", Assert.Single((await peer.CallAsync(Step)).Warnings));
    }

    [Fact]
    public async Task Guest_is_warned_that_its_lessons_stay_private_and_that_its_stay_has_ended()
    {
        var admin = await StartTeamAsync();
        var guest = await Network.StartAsync("guest");
        await guest.CallAsync(new CircleJoin((await admin.CallAsync(new CircleInvite(TestNetwork.CircleName, GuestSeconds: 120))).Ticket));
        Assert.Contains("stay private", Assert.Single((await guest.CallAsync(Step)).Warnings));

        await Network.PassAsync(TimeSpan.FromSeconds(120));
        await Network.PollAsync(() => guest.CallAsync(Step), guidance => guidance.Warnings is [var only] && only.Contains("has expired"));
        await guest.RestartAsync();

        Assert.Contains("has expired", Assert.Single((await guest.CallAsync(Step)).Warnings));
    }

    private async Task<TestPeer> StartTeamAsync()
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new CircleCreate(TestNetwork.CircleName));
        await peer.CallAsync(new LessonsAdd(Lesson, Tools: ["refund"]));
        return peer;
    }
}
