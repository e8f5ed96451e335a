using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Circles.Membership;

namespace Hyperspace.Tests.Circles;

public sealed class DefaultCircleTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Second_circle_keeps_the_default_unless_an_earlier_build_made_its_projects_private(bool keepsDefault)
    {
        var member = new SimulatedMember(new Random(1));
        member.Create();
        var joined = (CircleEvents.Joined)Assert.Single(member.State.Create("client", member.Profile, "", member.Signer).Value!);
        var format = CirclesJournal.Format;
        var stored = format.FromBytes(format.GetManifest(joined), format.ToBytes(joined with { KeepsDefault = keepsDefault }));

        Assert.Equal(keepsDefault ? member.Circle.Id : null, member.State.Apply((CircleEvent)stored).ImplicitDefault);
    }
}
