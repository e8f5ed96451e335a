using System.Text;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Inference.Keys;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests inference keys with the real actor and journal.</summary>
public sealed class InferenceKeysTests : IAsyncLifetime
{
    private const ulong Limit = 1000;
    private EngineFixture _engine = null!;
    private string _secret = "";
    private string _id = "";

    private InferenceKeys Keys => _engine.Services.GetRequiredService<InferenceKeys>();

    public async Task InitializeAsync()
    {
        _engine = await EngineFixture.StartAsync(builder => builder.WithInferenceKeys(), services => services.AddInferenceKeys());
        _secret = (await Keys.CreateAsync("app", Amount.MicroUsdc(Limit))).Secret;
        _id = (await Keys.AuthenticateAsync(_secret))!;
    }

    public async Task DisposeAsync() => await _engine.DisposeAsync();

    [Fact]
    public async Task Secret_authenticates_across_restarts_until_it_is_revoked()
    {
        await _engine.RestartAsync();
        Assert.NotNull(await Keys.AuthenticateAsync(_secret));
        Assert.Null(await Keys.AuthenticateAsync(_secret[..^1]));
        Assert.False((await Keys.RevokeAsync("app")).IsRefused);
        Assert.Null(await Keys.AuthenticateAsync(_secret));
        await _engine.RestartAsync();
        Assert.Null(await Keys.AuthenticateAsync(_secret));
    }

    [Fact]
    public async Task Secret_is_not_stored_and_is_redacted()
    {
        Assert.Equal("api-key", SecretDetection.FindKindInJson($"\"use {_secret} here\""));
        await _engine.StopAsync();
        var stored = string.Concat(Directory.GetFiles(_engine.Options.DataDirectory, "journal.db*").Select(f => File.ReadAllText(f, Encoding.Latin1)));
        await _engine.StartAgainAsync();
        Assert.Contains("inference-key:1", stored, StringComparison.Ordinal);
        Assert.DoesNotContain(_secret[InferenceKeys.Prefix.Length..], stored, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Concurrent_requests_use_the_whole_limit_and_a_restart_counts_reservations_as_spent()
    {
        var refusals = await Task.WhenAll(Enumerable.Range(0, 300).Select(i => Keys.ReserveAsync(_id, $"r{i}", Amount.MicroUsdc(4))));
        Assert.Equal(Enumerable.Repeat(ErrorCodes.BudgetExceeded, 50), refusals.OfType<Refusal>().Select(refusal => refusal.Code));
        Keys.Commit(_id, "r0", Amount.MicroUsdc(1));
        Assert.Null(await Keys.ReserveAsync(_id, "last", Amount.MicroUsdc(1)));
        await Eventually.PollAsync(() => Task.FromResult(CountEvents()), events => events < KeysActor.SnapshotEvery);

        await _engine.RestartAsync();
        var key = Assert.Single(await Keys.ListAsync());
        Assert.Equal((Limit - 2, 0UL), (key.Spent.MicroUnits, key.Reserved.MicroUnits));
    }

    [Fact]
    public async Task Full_disk_refuses_a_paid_request_but_a_free_request_needs_no_write()
    {
        _engine.SetDiskFull("journal.db", true);
        Assert.Null(await Keys.ReserveAsync(_id, "free", Amount.MicroUsdc(0)));
        Keys.Commit(_id, "free", Amount.MicroUsdc(0));
        Assert.Equal(ErrorCodes.JournalFailed, (await Keys.ReserveAsync(_id, "paid", Amount.MicroUsdc(1)))?.Code);
        _engine.SetDiskFull("journal.db", false);
        await Eventually.PollAsync(() => Keys.ReserveAsync(_id, "paid", Amount.MicroUsdc(Limit)), refusal => refusal is null);
    }

    private long CountEvents() => _engine.RunSql("journal.db", "SELECT count(*) FROM journal", command => (long)command.ExecuteScalar()!);
}
