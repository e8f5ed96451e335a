using System.Collections.Concurrent;
using System.Globalization;
using System.Numerics;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Fetch;

/// <summary>Tests paid, unpaid and uncertain fetches with the real engine and sessions against a scripted server.</summary>
public sealed class FetchActorTests : IAsyncLifetime
{
    private const string Session = "ses_fetch";
    private static readonly byte[] Token = [.. Enumerable.Repeat((byte)0x22, 20)];
    private static readonly string TokenText = Hex.Encode(Token);
    private static readonly TokenDomain Domain = new("Test USD", "2", 808080, Token);
    private readonly FakeTimeProvider _time = new(DateTimeOffset.Parse("2026-03-01T12:00:00Z", CultureInfo.InvariantCulture));
    private readonly FakeChain _chain = new();
    private readonly PayServer _server = new();
    private EngineFixture _engine = null!;
    private int _challenges;

    public async Task InitializeAsync()
    {
        _engine = await EngineFixture.StartAsync(
            builder => builder.WithSessions().WithDailyQuotas().WithFetch(new FetchTimeouts { SweepInterval = TimeSpan.FromHours(1) }),
            services => services.AddSingleton(ChannelPair.Payer).AddSingleton<TimeProvider>(_time).AddSingleton<IChains>(_chain),
            options => options with { Chains = [_chain.Options] }
        );
        await Sessions.Ask<SessionView>(new SessionCommands.Begin(new SessionId(Session), null, Amount.MicroUsdc(10_000), null), EngineFixture.Timeout);
        _server.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge();
    }

    public async Task DisposeAsync()
    {
        await _engine.DisposeAsync();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Free_request_costs_nothing_and_is_traced()
    {
        _server.Handler = _ => PayServer.Ok("hello", "X-Thing: 7");
        var response = await FetchedAsync("a");
        Assert.Equal(
            (200, "hello", "7", FetchPayment.None, null),
            (response.Status, response.Body, response.Headers["x-thing"], response.Payment, response.Receipt)
        );
        await AssertBudgetAsync(spent: 0, reserved: 0);
        var step = Assert.Single((await SessionAsync()).Trace);
        Assert.Equal(("fetch", true, $"fetch:127.0.0.1:{new Uri(_server.Url).Port}"), (step.Kind, step.Ok, step.Name));
    }

    [Fact]
    public async Task Mpp_charge_is_paid_with_the_requested_authorization()
    {
        var response = await FetchedAsync("a");
        Assert.Equal(
            (200, "paid", FetchPayment.Paid, "mpp", "0xabc"),
            (response.Status, response.Body, response.Payment, response.Receipt!.Wire, response.Receipt.Reference)
        );
        await AssertBudgetAsync(spent: 1000, reserved: 0);

        var request = Assert.Single(_server.Requests, r => r.Pays);
        Assert.Equal("a", request.Headers["idempotency-key"]);
        var (challenge, payload) = (request.Credential["challenge"]!, request.Credential["payload"]!);
        Assert.Equal(
            ("c1", "test", "charge"),
            (challenge["id"]!.GetValue<string>(), challenge["realm"]!.GetValue<string>(), challenge["intent"]!.GetValue<string>())
        );
        Assert.Equal(Hex.Encode(Keccak256.Hash("c1test"u8)), payload["nonce"]!.GetValue<string>());
        Assert.True(Read(payload).IsSigned(Domain, Hex.Parse(payload["signature"]!.GetValue<string>())));
        Assert.Equal((ulong)_time.GetUtcNow().AddMinutes(5).ToUnixTimeSeconds(), Read(payload).ValidBefore);
    }

    [Fact]
    public async Task X402_offer_is_paid_when_it_is_the_only_offer()
    {
        _server.Handler = request => request.Pays ? PayServer.Ok("paid") : PayServer.Response("402 Payment Required", "{}", PayServer.X402Header(TokenText));
        var response = await FetchedAsync("a");
        Assert.Equal((200, FetchPayment.Paid, "x402"), (response.Status, response.Payment, response.Receipt!.Wire));
        await AssertBudgetAsync(spent: 1000, reserved: 0);
        var payment = Assert.Single(_server.Requests, r => r.Pays).Credential;
        var authorization = payment["payload"]!["authorization"]!;
        Assert.Equal("exact", payment["accepted"]!["scheme"]!.GetValue<string>());
        Assert.True(Read(authorization).IsSigned(Domain, Hex.Parse(payment["payload"]!["signature"]!.GetValue<string>())));
    }

    [Fact]
    public async Task Mpp_is_preferred_when_both_protocols_are_offered()
    {
        _server.Handler = request =>
            request.Pays
                ? PayServer.Ok("paid", PayServer.Receipt())
                : PayServer.Response(
                    "402 Payment Required",
                    "{}",
                    PayServer.X402Header(TokenText),
                    PayServer.MppHeader("c", TokenText, Soon, "1000", 808080, "0x1111111111111111111111111111111111111111")
                );
        Assert.Equal("mpp", (await FetchedAsync("a")).Receipt!.Wire);
    }

    [Fact]
    public async Task Retry_after_a_dropped_connection_resends_the_same_payment()
    {
        _server.Handler = request => request.Pays ? null : Challenge();
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        await AssertBudgetAsync(spent: 0, reserved: 1000);

        _server.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge();
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("a")).Payment);
        Assert.Equal(3, _server.Credentials.Count);
        Assert.Single(_server.Credentials.Distinct());
        Assert.Equal(1, _challenges);
        await AssertBudgetAsync(spent: 1000, reserved: 0);
    }

    [Fact]
    public async Task Busy_server_receives_the_same_payment_again()
    {
        _server.Handler = request =>
            _server.Requests.Count switch
            {
                1 or 3 or 4 => Busy(seconds: 1),
                _ => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge(),
            };

        var response = Assert.IsType<FetchResponse>(await PassUntilAsync(FetchAsync("a", "POST", "{}")));

        Assert.Equal(("paid", FetchPayment.Paid, 3), (response.Body, response.Payment, _server.Credentials.Count));
        Assert.Single(_server.Credentials.Distinct());
        await AssertBudgetAsync(spent: 1000, reserved: 0);
    }

    [Fact]
    public async Task Rejection_after_status_429_signs_no_second_payment()
    {
        _server.Handler = _ => _server.Requests.Count == 2 ? Busy(seconds: 1) : Challenge();

        Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(await PassUntilAsync(FetchAsync("a"))).Code);
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);

        Assert.Single(_server.Credentials.Distinct());
        await AssertBudgetAsync(spent: 0, reserved: 1000);
    }

    [Fact]
    public async Task Status_429_with_a_receipt_or_a_wait_beyond_the_timeout_is_returned()
    {
        _server.Handler = _ => Busy(seconds: 3600);
        var unpaid = await FetchedAsync("a");
        Assert.Equal((429, "3600", "busy", FetchPayment.None), (unpaid.Status, unpaid.Headers["retry-after"], unpaid.Body, unpaid.Payment));

        _server.Handler = request => request.Pays ? Busy(seconds: 1, PayServer.Receipt()) : Challenge();
        var paid = await FetchedAsync("b");
        Assert.Equal((429, FetchPayment.Paid, 3), (paid.Status, paid.Payment, _server.Requests.Count));
    }

    [Fact]
    public async Task Payment_stays_pending_after_a_server_error_or_a_rejected_resend()
    {
        _server.Handler = request => request.Pays ? PayServer.Response("500 Oops", "") : Challenge();
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        _server.Handler = _ => Challenge();
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        await AssertBudgetAsync(spent: 0, reserved: 1000);
        Assert.Single(_server.Credentials.Distinct());

        // The server did submit the authorization to the chain.
        _chain.Used.TryAdd(Hex.Encode(NonceOf(_server.Requests.Last(r => r.Pays))), true);
        await CheckAuthorizationsAsync();
        await AssertBudgetAsync(spent: 1000, reserved: 0);
        Assert.Equal(ErrorCodes.AlreadyServed, (await RefusedAsync("a")).Code);
    }

    [Fact]
    public async Task Refused_payment_stays_reserved_until_its_authorization_expires()
    {
        _server.Handler = _ => Challenge();
        var refused = await FetchedAsync("a");
        Assert.Equal((402, FetchPayment.Refused), (refused.Status, refused.Payment));
        await AssertBudgetAsync(spent: 0, reserved: 1000);

        // The server can still collect the payment, so a retry signs nothing. It may also submit the resent payment, and still answer 402.
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        _time.Advance(TimeSpan.FromMinutes(5));
        await CheckAuthorizationsAsync();
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        Assert.Single(_server.Credentials.Distinct());
        await AssertBudgetAsync(spent: 0, reserved: 1000);

        _time.Advance(TimeSpan.FromMinutes(3));
        await CheckAuthorizationsAsync();
        _server.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge();
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("a")).Payment);
        await AssertBudgetAsync(spent: 1000, reserved: 0);
    }

    [Fact]
    public async Task Payment_that_the_server_collects_and_refuses_is_reported_as_paid()
    {
        _server.Handler = request =>
        {
            _ = request.Pays && _chain.Used.TryAdd(Hex.Encode(NonceOf(request)), true);
            return Challenge();
        };

        Assert.Equal(ErrorCodes.AlreadyServed, (await RefusedAsync("a")).Code);
        await AssertBudgetAsync(spent: 1000, reserved: 0);
    }

    [Fact]
    public async Task Uncertain_payment_is_released_only_when_expired_and_unused_on_chain()
    {
        _server.Handler = request => request.Pays ? null : Challenge();
        await RefusedAsync("a");
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        _chain.IsDown = true;
        await CheckAuthorizationsAsync();
        await AssertBudgetAsync(spent: 0, reserved: 1000);
        Assert.Single(_server.Credentials);

        _chain.IsDown = false;
        await CheckAuthorizationsAsync();
        await AssertBudgetAsync(spent: 0, reserved: 0);
        _server.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge();
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("a")).Payment);
        await AssertBudgetAsync(spent: 1000, reserved: 0);
    }

    [Fact]
    public async Task Authorization_counts_toward_the_daily_limit_until_it_expires_unused()
    {
        Assert.Null(await _engine.Services.GetRequiredService<DailyQuotas>().Spending.TakeAsync(_engine.Options.DailyLimitMicro - 1_500));
        _server.Handler = request => request.Pays ? null : Challenge();
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        Assert.Equal(ErrorCodes.DailyLimitExceeded, (await RefusedAsync("b")).Code);
        Assert.Single(_server.Credentials);
        await AssertBudgetAsync(spent: 0, reserved: 1000);

        _time.Advance(TimeSpan.FromMinutes(10));
        await CheckAuthorizationsAsync();
        _server.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge();
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("b")).Payment);
        Assert.Equal(ErrorCodes.DailyLimitExceeded, (await RefusedAsync("c")).Code);
    }

    [Fact]
    public async Task Restart_between_the_journal_write_and_the_response_resends_the_same_payment()
    {
        _server.Handler = request => request.Pays ? null : Challenge();
        await RefusedAsync("a");
        await _engine.RestartAsync();
        await AssertBudgetAsync(spent: 0, reserved: 1000);

        _server.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt()) : Challenge();
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("a")).Payment);
        Assert.Single(_server.Credentials.Distinct());
        await AssertBudgetAsync(spent: 1000, reserved: 0);

        // The call was paid and served. Neither is repeated, even after a restart.
        await _engine.RestartAsync();
        _server.Handler = _ => Challenge();
        Assert.Equal(ErrorCodes.AlreadyServed, (await RefusedAsync("a")).Code);
        Assert.Single(_server.Credentials.Distinct());
    }

    [Fact]
    public async Task Reservation_without_a_journaled_payment_is_released_after_a_crash()
    {
        await Sessions.Ask<Reserved>(
            new SessionCommands.Reserve(new SessionId(Session), "fetch-lost", Amount.MicroUsdc(700), "fetch:x", FetchCommands.ChannelPrefix + "lost"),
            EngineFixture.Timeout
        );
        await AssertBudgetAsync(spent: 0, reserved: 700);
        await _engine.RestartAsync();
        await EventuallyAsync(spent: 0, reserved: 0);
    }

    [Fact]
    public async Task Payment_completed_before_a_crash_is_committed_after_the_restart()
    {
        await Sessions.Ask<Reserved>(
            new SessionCommands.Reserve(new SessionId(Session), "fetch-paid", Amount.MicroUsdc(700), "fetch:x", FetchCommands.ChannelPrefix + "k"),
            EngineFixture.Timeout
        );
        var signed = new FetchEvents.Authorized(
            "k",
            1,
            "f",
            new SessionId(Session),
            "fetch-paid",
            "http://127.0.0.1/",
            "mpp",
            808080,
            Token,
            new byte[20],
            new byte[20],
            700,
            "USDC",
            new byte[32],
            (ulong)Soon.ToUnixTimeSeconds(),
            "Authorization",
            "Payment x",
            1
        );
        Assert.IsType<Authorization>(await Fetches.Ask<object>(new PersistFetchEvent(signed), EngineFixture.Timeout));
        Assert.IsType<Authorization>(await Fetches.Ask<object>(new PersistFetchEvent(new FetchEvents.Paid("k", 1, "0x1")), EngineFixture.Timeout));
        await _engine.RestartAsync();
        await EventuallyAsync(spent: 700, reserved: 0);
    }

    [Fact]
    public async Task Concurrent_calls_with_the_same_key_share_one_payment()
    {
        var calls = await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => FetchedAsync("a")));
        Assert.All(calls, c => Assert.Equal("paid", c.Body));
        Assert.Single(_server.Credentials.Distinct());
        await AssertBudgetAsync(spent: 1000, reserved: 0);
        Assert.Equal(ErrorCodes.Conflict, ((Refusal)await FetchAsync("a", method: "POST", body: "x")).Code);
    }

    [Fact]
    public async Task Challenge_paid_by_another_call_is_not_paid_again()
    {
        var asked = 0;
        _server.Handler = request =>
            request.Pays
                ? PayServer.Ok("paid", PayServer.Receipt())
                : PayServer.Challenge(Interlocked.Increment(ref asked) == 3 ? "other" : "same", TokenText, Soon);
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("a")).Payment);
        Assert.Equal(FetchPayment.Paid, (await FetchedAsync("b")).Payment);
        Assert.Equal(3, asked);
        Assert.Equal(2, _server.Requests.Where(r => r.Pays).Select(r => Hex.Encode(NonceOf(r))).Distinct().Count());
        await AssertBudgetAsync(spent: 2000, reserved: 0);
    }

    [Fact]
    public async Task Redirect_is_returned_and_not_followed()
    {
        await using var elsewhere = new PayServer();
        _server.Handler = request => request.Pays ? PayServer.Response("307 Temporary Redirect", "", "Location: " + elsewhere.Url) : Challenge();
        Assert.Equal(ErrorCodes.PaymentPending, (await RefusedAsync("a")).Code);
        Assert.Empty(elsewhere.Requests);
        _server.Handler = _ => PayServer.Response("302 Found", "", "Location: " + elsewhere.Url);
        Assert.Equal((302, elsewhere.Url), (await FetchedAsync("b")) is var response ? (response.Status, response.Headers["location"]) : default);
    }

    [Fact]
    public async Task Payment_over_the_budget_or_the_maximum_price_is_not_signed()
    {
        _server.Handler = request => request.Pays ? PayServer.Ok("paid") : Challenge("20000");
        Assert.Equal(ErrorCodes.BudgetExceeded, ((Refusal)await FetchAsync("a", maxPrice: 20_000)).Code);
        Assert.Equal(ErrorCodes.PaymentRequired, ((Refusal)await FetchAsync("a", maxPrice: 19_999)).Code);
        Assert.Equal(ErrorCodes.SessionNotFound, ((Refusal)await FetchAsync("a", session: "none")).Code);
        Assert.Empty(_server.Credentials);
        await AssertBudgetAsync(spent: 0, reserved: 0);
    }

    [Fact]
    public async Task Served_response_with_a_failed_settlement_stays_reserved()
    {
        var failed = "PAYMENT-RESPONSE: " + Convert.ToBase64String("""{"success":false,"errorReason":"x"}"""u8);
        _server.Handler = request => request.Pays ? PayServer.Ok("served", failed) : Challenge();
        Assert.Equal(("served", FetchPayment.Pending), (await FetchedAsync("a")) is var response ? (response.Body, response.Payment) : default);
        await AssertBudgetAsync(spent: 0, reserved: 1000);
    }

    [Fact]
    public async Task Url_with_a_private_address_an_unsupported_scheme_or_credentials_is_refused()
    {
        Assert.Equal(ErrorCodes.PeerUnreachable, ((Refusal)await FetchAsync("a", url: "http://10.0.0.1/")).Code);
        Assert.Equal(ErrorCodes.InvalidParams, ((Refusal)await FetchAsync("a", url: "ftp://127.0.0.1/")).Code);
        Assert.Equal(ErrorCodes.InvalidParams, ((Refusal)await FetchAsync("a", url: "http://user:secret@127.0.0.1/")).Code);
    }

    [Fact]
    public async Task Request_body_is_resent_with_the_payment()
    {
        var response = (FetchResponse)await FetchAsync("a", method: "POST", body: "{\"q\":1}");
        Assert.Equal(FetchPayment.Paid, response.Payment);
        Assert.All(_server.Requests, r => Assert.Equal(("POST /thing HTTP/1.1", "{\"q\":1}", "application/json"), (r.Line, r.Body, r.Headers["content-type"])));
    }

    [Fact]
    public async Task Refusal_of_an_x402_seller_names_its_version()
    {
        _server.Handler = _ => PayServer.Response("402 Payment Required", """{"x402Version":1,"accepts":[{"scheme":"exact"}]}""");
        Assert.Matches("x402 version 1.*Nothing was signed", (await RefusedAsync("old")).Message);
    }

    [Fact]
    public async Task Paid_response_beyond_the_limit_of_files_is_an_error_that_states_the_payment()
    {
        var head = $"HTTP/1.1 200 OK\r\nContent-Length: 3000000000\r\n{PayServer.Receipt()}\r\n\r\n";
        _server.Handler = request => request.Pays ? head + new string('a', 7_000_000) : Challenge();

        var refusal = await RefusedAsync("huge");

        Assert.Equal(ErrorCodes.TooLarge, refusal.Code);
        Assert.Contains("0.001 USDC was paid", refusal.Message, StringComparison.Ordinal);
        await AssertBudgetAsync(spent: 1000, reserved: 0);
    }

    private IActorRef Sessions => _engine.Get<ActorKeys.Sessions>();

    private IActorRef Fetches => _engine.Get<ActorKeys.Fetches>();

    private DateTimeOffset Soon => _time.GetUtcNow().AddMinutes(5);

    private string Challenge(string amount = "1000") => PayServer.Challenge($"c{Interlocked.Increment(ref _challenges)}", TokenText, Soon, amount);

    private static string Busy(int seconds, params string[] headers) =>
        PayServer.Response("429 Too Many Requests", "busy", [$"Retry-After: {seconds}", .. headers]);

    private async Task<object> PassUntilAsync(Task<object> fetch)
    {
        await Eventually.TrueAsync(() =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(50));
            return fetch.IsCompleted;
        });
        return await fetch;
    }

    private Task<object> FetchAsync(
        string key,
        string method = "GET",
        string? body = null,
        ulong maxPrice = 5000,
        string session = Session,
        string? url = null
    ) =>
        Fetches.Ask<object>(
            new FetchCommands.Fetch(
                new SessionId(session),
                url ?? _server.Url,
                method,
                new Dictionary<string, string>(),
                body,
                Amount.MicroUsdc(maxPrice),
                key,
                HangGuard.Timeout
            ),
            HangGuard.Timeout
        );

    private async Task<FetchResponse> FetchedAsync(string key) => Assert.IsType<FetchResponse>(await FetchAsync(key));

    private async Task<Refusal> RefusedAsync(string key) => Assert.IsType<Refusal>(await FetchAsync(key));

    private Task<SessionView> SessionAsync() => Sessions.Ask<SessionView>(new SessionCommands.Get(new SessionId(Session)), EngineFixture.Timeout);

    private async Task AssertBudgetAsync(ulong spent, ulong reserved)
    {
        var budget = (await SessionAsync()).Budget;
        Assert.Equal((spent, reserved), (budget.Spent.MicroUnits, budget.Reserved.MicroUnits));
    }

    // After a restart, the session resolves its reservations automatically, some time after it is activated.
    private Task EventuallyAsync(ulong spent, ulong reserved) =>
        Eventually.PollAsync(SessionAsync, session => (session.Budget.Spent.MicroUnits, session.Budget.Reserved.MicroUnits) == (spent, reserved));

    private Task CheckAuthorizationsAsync() => Fetches.Ask<AuthorizationsChecked>(new CheckAuthorizations(), EngineFixture.Timeout);

    private static byte[] NonceOf(ReceivedRequest request) => Read(request.Credential["payload"]!).Nonce.ToArray();

    private static TransferAuthorization Read(System.Text.Json.Nodes.JsonNode payload) =>
        new(
            Hex.Parse(payload["from"]!.GetValue<string>()),
            Hex.Parse(payload["to"]!.GetValue<string>()),
            UInt128.Parse(payload["value"]!.GetValue<string>(), CultureInfo.InvariantCulture),
            ulong.Parse(payload["validAfter"]!.GetValue<string>(), CultureInfo.InvariantCulture),
            ulong.Parse(payload["validBefore"]!.GetValue<string>(), CultureInfo.InvariantCulture),
            Hex.Parse(payload["nonce"]!.GetValue<string>())
        );

    private sealed class FakeChain : IChains, IChainReader
    {
        public ConcurrentDictionary<string, bool> Used { get; } = new();

        public bool IsDown { get; set; }

        public ChainOptions Options { get; } =
            new()
            {
                Name = "local",
                ChainId = 808080,
                RpcUrl = new Uri("http://127.0.0.1:1"),
                Token = new ChainToken(Token, "Test USD", "2", "USDC"),
            };

        public IReadOnlyList<ChainOptions> All => [Options];

        public IChainReader? Find(ulong chainId) => chainId == Options.ChainId ? this : null;

        public Task<bool> IsAuthorizationUsedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, CancellationToken cancellationToken)
        {
            return IsDown ? throw new IOException("The chain is down.") : Task.FromResult(Used.ContainsKey(Hex.Encode(nonce.Span)));
        }

        public async Task<bool> HasExpiredUnusedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, ulong validBefore, CancellationToken stop) =>
            !await IsAuthorizationUsedAsync(authorizer, nonce, stop);

        public Task<BigInteger> GetTokenBalanceAsync(ReadOnlyMemory<byte> owner, CancellationToken cancellationToken) => throw new NotSupportedException();

        public Task<string?> CheckEscrowAsync(ReadOnlyMemory<byte> escrow, string domainName, CancellationToken cancellationToken) =>
            Task.FromResult<string?>(null);

        public Task<EscrowChannel?> GetChannelAsync(ReadOnlyMemory<byte> escrow, ReadOnlyMemory<byte> channelId, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
