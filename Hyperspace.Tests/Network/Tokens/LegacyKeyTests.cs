using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tokens;

/// <summary>Tests tokens that were stored without a reach, and therefore still work over Akka.Remote.</summary>
public sealed class LegacyKeyTests : VirtualTimeTest
{
    [Fact]
    public async Task Key_is_listed_as_remote_and_a_coding_agent_cannot_extend_it()
    {
        var peer = await Network.StartAsync("peer");
        await peer.AskAsync<ActorKeys.Tokens, ScopedToken>(new ScopedTokenCommand.Create(CreateKey(TokenScope.Search)));
        await peer.CallAsync(new TokenCreate("local", "search"));
        var agent = new TestCaller(peer, "agent");
        var extend = new TokenUpdate("old", ExpiresInSeconds: 3600);

        Assert.Contains(ApiCaller.PersonRequired, (await Assert.ThrowsAsync<CommandException>(() => agent.CallAsync(extend))).Message);
        Assert.False((await agent.CallAsync(extend with { Name = "local" })).Remote);
        Assert.True((await peer.CallAsPersonAsync(extend)).Remote);
    }

    [Theory]
    [InlineData(TokenReach.Legacy, "/projects/private")]
    [InlineData(TokenReach.Remote, null)]
    public async Task Only_an_older_key_selects_its_project_by_folder(TokenReach reach, string? expected)
    {
        var store = (await Network.StartAsync("peer")).Process.Methods.Single(method => method.Name == "memory.store");
        RequestScope.Begin(ApiCaller.ForRemote(CreateKey(TokenScope.Agent) with { Reach = reach }));
        RequestScope.Begin(store, ApiJson.From(new { folder = "/projects/private" }));

        Assert.Equal(expected, RequestScope.Caller.Folder);
    }

    private ScopedToken CreateKey(TokenScope scope) =>
        new("old", Amount.MicroUsdc(0), Network.Time.GetUtcNow())
        {
            Scope = scope,
            SecretHash = ByteString.CopyFrom(SHA256.HashData("old"u8)),
            ExpiresAt = Network.Time.GetUtcNow().AddDays(1),
        };
}
