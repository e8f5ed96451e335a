using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network;

[ThoroughClass]
public sealed class PartitionTests
{
    private const string Left = "Run the migrations before the tests.";
    private const string Right = "Set TZ=UTC for jest.";

    /// <summary>One seed, or as many as <c>HYPERSPACE_TEST_SEEDS</c> specifies.</summary>
    public static TheoryData<int> Seeds =>
        [.. Enumerable.Range(1, int.TryParse(Environment.GetEnvironmentVariable("HYPERSPACE_TEST_SEEDS"), out var n) ? n : 1)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Circle_converges_within_six_minutes_after_a_partition_of_one_hour(int seed)
    {
        await using var network = await TestNetwork.OnVirtualTimeAsync(seed);
        var (alice, bob, carol) = (await network.StartAsync("alice"), await network.StartAsync("bob"), await network.StartAsync("carol"));
        network.GetLink(alice, carol).Delay = network.GetLink(bob, carol).Delay = TimeSpan.FromMilliseconds(new Random(seed).Next(5, 150));
        await network.CreateCircleAsync([alice, bob, carol]);

        network.Partition(carol);
        await alice.CallAsync(new LessonsAdd(Left));
        await alice.CallAsync(new CirclePromote(TestNetwork.CircleName, bob.Id));
        await carol.CallAsync(new LessonsAdd(Right));
        await network.PassAsync(TimeSpan.FromHours(1));
        Assert.Equal([Left], await ListLessonsAsync(bob));
        Assert.Equal([Right], await ListLessonsAsync(carol));
        Assert.Empty(await carol.CallAsync(new NodePeers()));

        // After a long outage, a peer without connections dials its last neighbors every five minutes.
        network.Heal();
        await network.PassAsync(TimeSpan.FromMinutes(6));
        foreach (var peer in network.Peers)
        {
            var members = await peer.CallAsync(new CircleMembers(TestNetwork.CircleName));
            Assert.Equal(["alice admin", "bob admin", "carol member"], members.Select(member => $"{member.DisplayName} {member.Role}").Order());
            Assert.Equal([Left, Right], await ListLessonsAsync(peer));
        }
    }

    private static async Task<IEnumerable<string>> ListLessonsAsync(TestPeer peer) =>
        (await peer.CallAsync(new LessonsList())).Lessons.Select(lesson => lesson.Text).Order();
}
