using System.Globalization;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Libp2p.Keys;
using Microsoft.Extensions.Logging;
using LogLevel = Akka.Event.LogLevel;

namespace Hyperspace.Actors;

/// <summary>Extension methods that configure the Akka.NET actor system on which all of a peer's features run.</summary>
public static class EngineExtensions
{
    /// <summary>
    /// Returns the name of a peer's actor system. In a cluster, the name includes the leader's election term, so that a process from an earlier term cannot
    /// join.
    /// </summary>
    public static string GetSystemName(PeerOptions options)
    {
        if (options is { Cluster: not null, Database.Term: var term })
        {
            return string.Create(CultureInfo.InvariantCulture, $"hyperspace-{term}");
        }

        return "hyperspace";
    }

    /// <summary>
    /// Configures the two <see cref="Journals"/> and restricts serialization to known types. If <see cref="PeerOptions.Cluster"/> is set, also configures
    /// clustering. The process then starts a new cluster as the leader, or joins the leader's cluster if <see cref="PeerOptions.Leader"/> is set.
    /// </summary>
    public static AkkaConfigurationBuilder WithHyperspaceEngine(
        this AkkaConfigurationBuilder builder,
        PeerOptions options,
        KeyPair identity,
        ILoggerFactory loggerFactory,
        TimeProvider time
    ) =>
        builder
            .AddSetup(new HostLoggerSetup(loggerFactory))
            .AddSetup(new ClockSetup(time))
            .AddSetup(new ResultCipher(identity))
            .WithActors((system, _) => (system.Scheduler as RuntimeScheduler)?.Time = time)
            .ConfigureLoggers(loggers =>
            {
                // The host's log filters decide which of these events are written.
                loggers.LogLevel = LogLevel.InfoLevel;
                loggers.ClearLoggers();
                loggers.AddLogger<HostLogger>();
            })
            .AddHocon(Settings, HoconAddMode.Prepend)
            // Add the defaults up front. Otherwise the extension adds them itself, which recreates all serializers while other threads are using them.
            .AddHocon(Akka.Persistence.Persistence.DefaultConfig(), HoconAddMode.Append)
            .WithRoots(options)
            .WithCluster(options)
            .WithJournals(options)
            .WithKnownTypesOnly()
            .WithActors((system, _) => system.StartChild(Component.Storage, ActorProps.Create(() => new JournalFailureActor()), "journal-failures"));

    private static AkkaConfigurationBuilder WithJournals(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        options.Database is { } database
            ? builder.WithPostgresJournals(database, isMember: options.Leader is not null)
            : builder.WithSqliteJournals(options.DataDirectory);

    private static AkkaConfigurationBuilder WithCluster(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        options.Cluster is { } endpoint ? builder.WithCluster(endpoint, options) : builder;

    private const string Settings = $$"""
        {{SenderThreadExecutor.DispatcherId}} {
          type = Dispatcher
          executor = "Hyperspace.Actors.Runtime.Engine.SenderThreadExecutor, Hyperspace.Actors"
        }
        akka {
          stdout-logger-class = "Hyperspace.Actors.Runtime.Telemetry.FallbackLogger, Hyperspace.Actors"
          log-dead-letters = off
          log-dead-letters-during-shutdown = off
          coordinated-shutdown {
            exit-clr = off
            run-by-clr-shutdown-hook = off
            phases.cluster-sharding-shutdown-region.timeout = 5s
            phases.cluster-leave.timeout = 3s
            phases.cluster-exiting.timeout = 3s
            phases.cluster-exiting-done.timeout = 2s
          }
          scheduler.implementation = "Hyperspace.Actors.Runtime.Engine.RuntimeScheduler, Hyperspace.Actors"
          actor.default-dispatcher.executor = "Hyperspace.Actors.Runtime.Engine.FifoExecutor, Hyperspace.Actors"
          actor.serialization-settings.allow-unregistered-types = off
        }
        """;
}
