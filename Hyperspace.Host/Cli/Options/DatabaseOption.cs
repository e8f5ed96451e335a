using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> options that store a peer's journals in a database and enable failover between several processes.</summary>
internal sealed class DatabaseOption
{
    private const int MaxClusterNameLength = 64;
    private const string Off = "off";

    /// <summary>The <c>--database</c> option, which specifies the PostgreSQL URL.</summary>
    public Option<string?> Url { get; } =
        new("--database")
        {
            Description =
                "Store the journals in PostgreSQL at postgres://USER:PASSWORD@HOST/NAME. Other users of this machine can see command lines, so "
                + "prefer the environment variable or config.json (default: none, journals are stored in files). [env: HYPERSPACE_DATABASE]",
        };

    /// <summary>The <c>--cluster</c> option, which specifies the cluster name.</summary>
    public Option<string?> Cluster { get; } =
        new("--cluster")
        {
            Description =
                "The name of the cluster to join for failover. This process is a follower while another process leads, and can become the leader "
                + "when that process stops. Requires --database (default: none). [env: HYPERSPACE_CLUSTER]",
        };

    /// <summary>The <c>--cluster-listen</c> option, which specifies the endpoint that the other processes connect to.</summary>
    public Option<string?> Listen { get; } =
        new("--cluster-listen")
        {
            Description =
                "The HOST:PORT that the other cluster processes connect to, to share the peer's work and API. 'off' "
                + "disables listening. Requires --cluster (default: a free port on the private network that leads to the database). "
                + "[env: HYPERSPACE_CLUSTER_LISTEN]",
        };

    /// <summary>Reads the database options, or returns null if no database is configured.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public DatabaseOptions? Read(ParseResult parsed)
    {
        var (address, source) = Settings.Resolve(parsed, Url, "DATABASE", "");
        var (cluster, clusterSource) = Settings.Resolve(parsed, Cluster, "CLUSTER", "");
        var listen = Settings.Resolve(parsed, Listen, "CLUSTER_LISTEN", "");
        if (cluster.Length == 0 && listen.Text.Length > 0)
        {
            throw CommandException.Usage($"{listen.Source}: this setting requires a cluster. Specify a cluster name with --cluster.");
        }

        if (address.Length == 0)
        {
            return cluster.Length == 0
                ? null
                : throw CommandException.Usage(
                    $"{clusterSource}: a cluster requires a shared database. Specify one with --database postgres://USER:PASSWORD@HOST/NAME."
                );
        }

        if (cluster.Length > MaxClusterNameLength || cluster.Any(c => !char.IsAsciiLetterOrDigit(c) && c is not ('-' or '_' or '.')))
        {
            throw CommandException.Usage(
                $"{clusterSource}: invalid cluster name. Use at most {MaxClusterNameLength} letters, digits, dots, hyphens and underscores."
            );
        }

        if (!DatabaseUrl.TryParse(address, out var url, out var error))
        {
            throw CommandException.Usage($"{source}: {error}");
        }

        return cluster.Length == 0
            ? new DatabaseOptions(url)
            : new DatabaseOptions(url, cluster)
            {
                Listen = listen.Text == Off ? null : StartOptions.ParseEndpoint(listen) ?? ClusterAddress.FromDatabaseRoute(url),
            };
    }
}
