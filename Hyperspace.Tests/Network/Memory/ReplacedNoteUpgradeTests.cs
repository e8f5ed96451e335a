using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests the records with which an earlier release marked a note as replaced.</summary>
public sealed class ReplacedNoteUpgradeTests : VirtualTimeTest
{
    private const string Team = TestNetwork.CircleName;

    [Theory]
    [InlineData(Team, Team, "", false)]
    [InlineData("public", "public", "", false)]
    [InlineData("private", "private", "", false)]
    [InlineData(Team, "private", "", true)]
    [InlineData("public", Team, "", true)]
    [InlineData(Team, Team, "unreviewed", true)]
    [InlineData(Team, Team, "deleted", true)]
    [InlineData(Team, Team, "expiring", true)]
    public async Task Replaced_note_is_deleted_only_if_its_readers_have_the_update(string audience, string updateAudience, string updateState, bool stays)
    {
        var admin = await Network.StartAsync("admin");
        var author = await Network.StartAsync("author");
        await Network.CreateCircleAsync([admin, author]);
        var old = await author.CallAsync(Note("The shop opens at nine.", audience));
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        await admin.CallAsync(new CircleConfigure(Team, ReviewLessons: updateState == "unreviewed"));
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        DateTimeOffset? expiry = updateState == "expiring" ? Network.Time.GetUtcNow().AddDays(1) : null;
        var update = await author.CallAsync(Note("The shop opens at ten.", updateAudience) with { ExpiresAt = expiry });
        if (updateState == "deleted")
        {
            await author.CallAsync(new Client.Api.MemoryForget(update.Id));
        }

        await MarkAsync(author, old.Id, update.Id);
        await author.RestartAsync();
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        var reader = audience == "private" ? author : admin;
        Assert.Equal(stays, (await reader.CallAsync(new MemoryRecall("shop", "network"))).Any(note => note.Id == old.Id));
        Assert.Equal(stays, author.Get<RecordExchange>().Find(NoteId.GetEnvelopeId(old.Id)!) is not null);
    }

    private static MemoryStore Note(string text, string audience) => new(JsonSerializer.SerializeToElement(text)) { Audience = audience };

    private async Task MarkAsync(TestPeer author, string oldId, string newId)
    {
        var records = author.Get<RecordExchange>();
        var old = (ItemRecord)MemoryRecord.Read(records.Find(NoteId.GetEnvelopeId(oldId)!)!, out _)!;
        var mark = new MemoryReplace
        {
            Scope = old.Item.Scope,
            Id = ByteString.CopyFrom(Convert.FromHexString(old.Id)),
            By = newId,
            Published = old.Item.Published,
        };
        var circle = old.Route == RecordRoute.Circle ? old.Audience : null;
        var envelope = SignedEnvelope.Seal(author.Get<PeerIdentity>().Keys, EnvelopeTypes.MemoryReplace, mark.ToByteArray(), old.Envelope.Time, null, circle);
        Assert.False((await Network.RunAsync(records.PublishAsync(MemoryRecord.Read(envelope, out _)!.ToStored()))).IsRefused);
    }
}
