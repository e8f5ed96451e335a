using System.Globalization;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Cluster;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Persistence.Postgres;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Telemetry;
using Microsoft.Extensions.Logging;
using LogLevel = Akka.Event.LogLevel;

namespace Hyperspace.Actors;

/// <summary>The engine that every primitive runs on.</summary>
public static class EngineExtensions
{
    /// <summary>The name of a peer's actor system. That of a cluster has its term, so that nobody joins it with an earlier one.</summary>
    public static string SystemName(PeerOptions options) =>
        options is { Cluster: not null, Database.Term: var term } ? string.Create(CultureInfo.InvariantCulture, $"hyperspace-{term}") : "hyperspace";

    /// <summary>
    /// The two journals of <see cref="Journals"/> and serialization of known types only. With <see cref="PeerOptions.Cluster"/> the process is one
    /// of a cluster: its gateway, or with <see cref="PeerOptions.Gateway"/> a member.
    /// </summary>
    public static AkkaConfigurationBuilder WithHyperspaceEngine(this AkkaConfigurationBuilder builder, PeerOptions options, ILoggerFactory loggerFactory) =>
        builder
            .AddSetup(new HostLoggerSetup(loggerFactory))
            .ConfigureLoggers(loggers =>
            {
                // What is written of it, the filters of the host decide.
                loggers.LogLevel = LogLevel.InfoLevel;
                loggers.ClearLoggers();
                loggers.AddLogger<HostLogger>();
            })
            .AddHocon(Settings, HoconAddMode.Prepend)
            // An extension that finds its defaults missing adds them, and has all serializers made anew while other threads use them.
            .AddHocon(Akka.Persistence.Persistence.DefaultConfig(), HoconAddMode.Append)
            .WithCluster(options)
            .WithJournals(options)
            .WithKnownTypesOnly()
            .WithActors((system, _) => system.ActorOf(ActorProps.Of(() => new StoppedActors(letter => TryRedeliverCall(system, letter))), "stopped-actors"));

    private static AkkaConfigurationBuilder WithJournals(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        options.Database is { } database
            ? builder.WithPostgresJournals(database, isMember: options.Gateway is not null)
            : builder.WithSqliteJournals(options.DataDirectory);

    private static AkkaConfigurationBuilder WithCluster(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        options.Cluster is { } endpoint ? builder.WithCluster(endpoint, options) : builder;

    private const string Settings = """
        akka {
          stdout-logger-class = "Hyperspace.Actors.Telemetry.FallbackLogger, Hyperspace.Actors"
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
          scheduler.implementation = "Hyperspace.Actors.Engine.RuntimeScheduler, Hyperspace.Actors"
          actor.serialization-settings.allow-unregistered-types = off
        }
        """;

    // An entity only forwards a call from another process. The call sees the journal failure when it sends the entity a command.
    private static bool TryRedeliverCall(ActorSystem system, DeadLetter letter)
    {
        if (letter.Message is not ICallCommand call)
        {
            return false;
        }

        PeerCluster.Of(system)!.Inbound.Receive(call, letter.Sender);
        return true;
    }
}
