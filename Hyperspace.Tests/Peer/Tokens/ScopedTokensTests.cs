using System.Text;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Tokens;

/// <summary>Tests scoped tokens with the real actor and journal.</summary>
public sealed class ScopedTokensTests : IAsyncLifetime
{
    private const ulong Limit = 1000;
    private EngineFixture _engine = null!;
    private string _secret = "";
    private string _id = "";

    private ScopedTokens Tokens => _engine.Services.GetRequiredService<ScopedTokens>();

    public async Task InitializeAsync()
    {
        _engine = await EngineFixture.StartAsync(
            builder => builder.WithScopedTokens(payee => payee == "stranger", ulong.MaxValue),
            services => services.AddSingleton<ScopedTokens>()
        );
        _secret = (await Tokens.CreateAsync("app", TokenScope.Models, TimeSpan.FromDays(1), Amount.MicroUsdc(Limit))).Secret;
        _id = (await Tokens.AuthenticateAsync(_secret))!.Id;
    }

    public async Task DisposeAsync() => await _engine.DisposeAsync();

    [Theory]
    [InlineData("member", 1UL)]
    [InlineData("stranger", 5UL)]
    public async Task Amount_that_the_payee_can_still_claim_is_not_returned(string payee, ulong spentMicro)
    {
        var channel = new Contracts.Micropayments.ChannelKey(payee, Currency.Usdc);
        var actor = _engine.Services.GetRequiredService<Akka.Hosting.ActorRegistry>().Get<Actors.Runtime.Engine.ActorKeys.Tokens>();
        Assert.Null(await Tokens.ReserveAsync(_id, "r", Amount.MicroUsdc(5)));
        actor.Tell(new ScopedTokenCommand.Commit(_id, "r", Amount.MicroUsdc(3), channel), null);
        actor.Tell(new ScopedTokenCommand.Refund(_id, Amount.MicroUsdc(2), channel), null);

        // The reply follows both commands.
        Assert.Null(await Tokens.ReserveAsync(_id, "next", Amount.MicroUsdc(0)));
        Assert.Equal(Amount.MicroUsdc(spentMicro), Tokens.Find(_id)!.Spent);
    }

    [Fact]
    public async Task Secret_authenticates_across_restarts_until_it_is_revoked()
    {
        await _engine.RestartAsync();
        Assert.NotNull(await Tokens.AuthenticateAsync(_secret));
        Assert.Null(await Tokens.AuthenticateAsync(_secret[..^1]));
        Assert.False((await Tokens.RevokeAsync("app")).IsRefused);
        Assert.Null(await Tokens.AuthenticateAsync(_secret));
        await _engine.RestartAsync();
        Assert.Null(await Tokens.AuthenticateAsync(_secret));
    }

    [Fact]
    public async Task Secret_is_not_stored_and_is_redacted()
    {
        Assert.Equal("api-key", Redactor.FindCredential($"\"use {_secret} here\""));
        await _engine.StopAsync();
        var stored = string.Concat(Directory.GetFiles(_engine.Options.DataDirectory, "journal.db*").Select(f => File.ReadAllText(f, Encoding.Latin1)));
        await _engine.StartAgainAsync();
        Assert.Contains("inference-key:1", stored, StringComparison.Ordinal);
        Assert.DoesNotContain(_secret[ScopedTokens.Prefix.Length..], stored, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Concurrent_requests_use_the_whole_limit_and_a_restart_counts_reservations_as_spent()
    {
        var refusals = await Task.WhenAll(Enumerable.Range(0, 300).Select(i => Tokens.ReserveAsync(_id, $"r{i}", Amount.MicroUsdc(4))));
        Assert.Equal(Enumerable.Repeat(ErrorCodes.BudgetExceeded, 50), refusals.OfType<Refusal>().Select(refusal => refusal.Code));
        Tokens.Commit(_id, "r0", Amount.MicroUsdc(1));
        Assert.Null(await Tokens.ReserveAsync(_id, "last", Amount.MicroUsdc(1)));
        await Eventually.PollAsync(() => Task.FromResult(CountEvents()), events => events < TokensActor.SnapshotEvery);

        await _engine.RestartAsync();
        var key = Assert.Single(await Tokens.ListAsync());
        Assert.Equal((Limit - 2, 0UL), (key.Spent.MicroUnits, key.Reserved.MicroUnits));
    }

    [Fact]
    public async Task Full_disk_refuses_a_paid_request_but_a_free_request_needs_no_write()
    {
        _engine.SetDiskFull("journal.db", true);
        Assert.Null(await Tokens.ReserveAsync(_id, "free", Amount.MicroUsdc(0)));
        Tokens.Commit(_id, "free", Amount.MicroUsdc(0));
        Assert.Equal(ErrorCodes.JournalFailed, (await Tokens.ReserveAsync(_id, "paid", Amount.MicroUsdc(1)))?.Code);
        _engine.SetDiskFull("journal.db", false);
        await Eventually.PollAsync(() => Tokens.ReserveAsync(_id, "paid", Amount.MicroUsdc(Limit)), refusal => refusal is null);
    }

    [Fact]
    public async Task Restart_keeps_the_scope_audience_and_expiry_but_ends_dashboard_sessions()
    {
        var (agent, secret) = await Tokens.CreateAsync("agent", TokenScope.Agent, TimeSpan.FromDays(1), audience: Audience.Private);
        var (_, session) = await Tokens.CreateAsync("browser", TokenScope.Dashboard, TimeSpan.FromDays(1));
        await Task.WhenAll(Enumerable.Range(0, TokensActor.SnapshotEvery).Select(i => Tokens.ReserveAsync(_id, $"r{i}", Amount.MicroUsdc(1))));
        await Eventually.PollAsync(() => Task.FromResult(CountEvents()), events => events < TokensActor.SnapshotEvery);

        await _engine.RestartAsync();
        var restored = (await Tokens.AuthenticateAsync(secret))!;
        Assert.Equal((TokenScope.Agent, Audience.Private), (restored.Scope, restored.Audience));
        Assert.Equal(agent.Value!.ExpiresAt!.Value.ToUnixTimeMilliseconds(), restored.ExpiresAt?.ToUnixTimeMilliseconds());
        Assert.Null(await Tokens.AuthenticateAsync(session));
    }

    private long CountEvents() => _engine.RunSql("journal.db", "SELECT count(*) FROM journal", command => (long)command.ExecuteScalar()!);
}
