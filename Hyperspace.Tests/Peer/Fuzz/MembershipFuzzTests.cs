using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Fuzz;

/// <summary>Fuzzes the content of membership entries and guest passes. A member can sign any bytes, so the signature is no obstacle.</summary>
[ThoroughClass]
public sealed class MembershipFuzzTests
{
    [Fact]
    public void Mutated_entry_never_throws_and_gives_an_ordinary_member_no_power()
    {
        var random = new Random(1);
        SimulatedMember admin = new(random),
            member = new(random),
            other = new(random),
            recovery = new(random);
        admin.Create(recovery.Id);
        admin.Admit(member);
        admin.Admit(other);
        admin.Promote(other);
        admin.Remove(other);
        admin.Admit(other, admin.Invite(stay: TimeSpan.FromHours(1)));
        var ticket = admin.Invite(canWrite: false, stay: TimeSpan.FromHours(1));
        admin.State.Admit(recovery.Apply(ticket) with { Proof = other.Apply(ticket).Proof }, "", admin.Signer, out var pass);
        var (log, now) = (admin.Log, admin.State.Now);
        CircleEntry[] further =
        [
            new() { Review = true },
            new() { Recovery = new SimulatedMember(random).Id },
            new() { Revoke = ticket },
            new() { IsCritical = true },
            new() { Member = new() { PeerId = member.Id } },
        ];
        var seeds = admin.Entries.Concat(further.Select(entry => admin.Forge(entry))).Append(pass!).Select(entry => entry.Payload.ToArray()).ToList();

        void Run(ReadOnlySpan<byte> input)
        {
            foreach (var author in (SimulatedMember[])[admin, member, recovery])
            {
                var entry = new SignedEnvelope(new string('7', 64), EnvelopeTypes.CircleEntry, author.Keys.PeerId, default, input.ToArray(), input.ToArray());
                _ = MembershipLog.Read([entry])?.Roster;
                var circle = admin.Circle with { Log = log.MergeFrom(author.Id, [entry], 0) };
                var (roster, guest) = (circle.Log.Roster, circle.FindMember(recovery.Id, entry, now));
                _ = (roster.GetAuthors(log.Id), roster.GetOpenTickets(now).Count(), circle.GetPeersToNotify(admin.Id, now).Count());
                var isUnchanged = roster
                    .Members.Where(m => m.Role == CircleRole.Admin || m.PeerId != member.Id)
                    .Select(m => m.PeerId)
                    .SequenceEqual([admin.Id]);
                Invariant.Assert(
                    author != member || (isUnchanged && guest is null && !roster.NeedsUpgrade && !roster.IsReviewed && roster.Recovery == recovery.Id),
                    "A member changed the circle."
                );
            }
        }

        var target = new FuzzTarget("membership", Run, () => seeds) { IsExpectedException = _ => false, AllocationConstant = 4 * 1024 * 1024 };
        var campaign = new Campaign(
            target,
            new CampaignOptions(HangGuard.Timeout, Random.Shared.Next()) { MaxExecutions = Thorough.Of(20_000, 3_000), MaxFindings = 1 }
        );
        campaign.Run();

        Assert.Empty(campaign.Findings.Select(f => $"seed {campaign.Options.Seed}, input {Convert.ToHexStringLower(f.Input)}\n{f.Finding}"));
    }
}
