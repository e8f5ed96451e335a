using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Circles;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Engine;

/// <summary>
/// Runs the real engine in its own host, with SQLite journals in a temporary directory that
/// is deleted on disposal. Messages are serialized as described in <see cref="LocalMessageSerializer"/>.
/// <code>
/// await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions(), services => services.AddSingleton(…));
/// var view = await engine.Get&lt;ActorKeys.Sessions&gt;().Ask&lt;SessionView&gt;(new SessionCommands.Get(id), EngineFixture.Timeout);
/// await engine.RestartAsync();
/// </code>
/// </summary>
internal sealed class EngineFixture : IAsyncDisposable
{
    /// <summary>The time that a test waits for a response before it fails.</summary>
    public static readonly TimeSpan Timeout = HangGuard.Timeout;

    private readonly Action<AkkaConfigurationBuilder> _configure;
    private readonly Action<IServiceCollection>? _services;
    private IHost _host = null!;

    private EngineFixture(Action<AkkaConfigurationBuilder> configure, Action<IServiceCollection>? services, Func<PeerOptions, PeerOptions>? options)
    {
        _configure = configure;
        _services = services;
        var own = new PeerOptions { DataDirectory = Directory.CreateTempSubdirectory("hyperspace-test-").FullName };
        new DataState(DataVersion.Current, []).Write(own.DataDirectory);
        Options = options?.Invoke(own) ?? own;
    }

    /// <summary>The peer's options, which are also registered as a service.</summary>
    public PeerOptions Options { get; }

    /// <summary>The running actor system. A restart replaces it.</summary>
    public ActorSystem System => Services.GetRequiredService<ActorSystem>();

    /// <summary>The host's services. A restart replaces them.</summary>
    public IServiceProvider Services => _host.Services;

    /// <summary>
    /// Starts the engine with the components that <paramref name="configure"/> adds and with <paramref name="services"/>. <c>TimeProvider</c> and
    /// <c>PeerOptions</c> are registered by default.
    /// </summary>
    public static async Task<EngineFixture> StartAsync(
        Action<AkkaConfigurationBuilder> configure,
        Action<IServiceCollection>? services = null,
        Func<PeerOptions, PeerOptions>? options = null
    )
    {
        var fixture = new EngineFixture(configure, services, options);
        await fixture.StartHostAsync();
        return fixture;
    }

    /// <summary>Returns the actor that a component registered under the key.</summary>
    public IActorRef Get<TKey>() => Services.GetRequiredService<ActorRegistry>().Get<TKey>();

    /// <summary>Stops the host gracefully and starts a new host on the same data directory.</summary>
    public async Task RestartAsync()
    {
        await StopHostAsync();
        await StartHostAsync();
    }

    /// <summary>Stops the host gracefully.</summary>
    public Task StopAsync() => StopHostAsync();

    /// <summary>Starts a new host on the same data directory after <see cref="StopAsync"/>.</summary>
    public Task StartAgainAsync() => StartHostAsync();

    /// <summary>Starts or stops simulating a full disk, which makes every write to the journal in the given file fail.</summary>
    public void SetDiskFull(string file, bool isFull) =>
        RunSql(file, isFull ? "CREATE TRIGGER full BEFORE INSERT ON journal BEGIN SELECT RAISE(ABORT, 'disk full'); END" : "DROP TRIGGER full", command =>
            command.ExecuteNonQuery()
        );

    /// <summary>Runs SQL on a file in the data directory.</summary>
    public T RunSql<T>(string file, string sql, Func<SqliteCommand, T> run)
    {
        using var connection = new SqliteConnection($"Data Source={Path.Combine(Options.DataDirectory, file)}");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return run(command);
    }

    public async ValueTask DisposeAsync()
    {
        await StopHostAsync();
        Directory.Delete(Options.DataDirectory, recursive: true);
    }

    private async Task StartHostAsync()
    {
        var builder = new HostApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Logging.AddConsole().SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddSingleton(Options);
        _services?.Invoke(builder.Services);
        builder.Services.TryAddSingleton(TimeProvider.System);
        builder.Services.TryAddSingleton<IPeerDirectory>(new FakePeerDirectory());
        builder.Services.AddSingleton<DailyQuotas>();
        builder.Services.TryAddSingleton<FileStore>();
        builder.Services.AddAkka("hyperspace", (akka, provider) =>
        {
            using var identity = KeyPair.FromSeed(new byte[32]);
            akka.WithHyperspaceEngine(Options, identity, provider.GetRequiredService<ILoggerFactory>(), TimeProvider.System);
            if (Options.Cluster is null)
            {
                // A cluster does not need this, because its remote messages are serialized anyway.
                akka.AddHocon(LocalMessageSerializer.Settings, HoconAddMode.Prepend);
            }

            _configure(akka);
        });
        _host = builder.Build();
        await _host.StartAsync();
    }

    private async Task StopHostAsync()
    {
        await _host.StopAsync();
        _host.Dispose();
    }
}
