using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The options of <c>start</c> that keep a peer's journals in a database, and let several processes take the peer over from each other.</summary>
internal sealed class DatabaseOption
{
    private const int LongestName = 64;
    private const string Off = "off";

    /// <summary>The database.</summary>
    public Option<string?> Url { get; } =
        new("--database")
        {
            Description =
                "Keep the journals in PostgreSQL instead of files: postgres://USER:PASSWORD@HOST/NAME. Other users of this machine see options; "
                + "give it by the environment, or in config.json (environment: HYPERSPACE_DATABASE; default: none).",
        };

    /// <summary>The cluster.</summary>
    public Option<string?> Cluster { get; } =
        new("--cluster")
        {
            Description =
                "With --database: stand by while another process of this name runs the peer, and take it over when that one ends "
                + "(environment: HYPERSPACE_CLUSTER; default: none).",
        };

    /// <summary>Where processes that stand by connect.</summary>
    public Option<string?> Listen { get; } =
        new("--cluster-listen")
        {
            Description =
                "With --cluster: the other processes reach this one at HOST, on PORT and the next port. By it they share the peer's work and its API "
                + "(environment: HYPERSPACE_CLUSTER_LISTEN; default: free ports on the private network that leads to the database; off: nowhere).",
        };

    /// <summary>What was given; null: no database.</summary>
    /// <exception cref="CommandException">It cannot be meant.</exception>
    public DatabaseOptions? Read(ParseResult parsed)
    {
        var (address, source) = Settings.Given(parsed, Url, "DATABASE", "");
        var (cluster, clusterSource) = Settings.Given(parsed, Cluster, "CLUSTER", "");
        var listen = Settings.Given(parsed, Listen, "CLUSTER_LISTEN", "");
        if (cluster.Length == 0 && listen.Text.Length > 0)
        {
            throw CommandException.Usage($"{listen.Source}: only processes of a cluster connect there; name it with --cluster.");
        }

        if (address.Length == 0)
        {
            return cluster.Length == 0
                ? null
                : throw CommandException.Usage($"{clusterSource}: a cluster shares a database; name it with --database postgres://USER:PASSWORD@HOST/NAME.");
        }

        if (cluster.Length > LongestName || cluster.Any(c => !char.IsAsciiLetterOrDigit(c) && c is not ('-' or '_' or '.')))
        {
            throw CommandException.Usage($"{clusterSource}: a cluster's name has at most {LongestName} letters, digits, dots, - and _.");
        }

        if (!DatabaseUrl.TryParse(address, out var url, out var error))
        {
            throw CommandException.Usage($"{source}: {error}");
        }

        return cluster.Length == 0
            ? new DatabaseOptions(url)
            : new DatabaseOptions(url, cluster) { Listen = listen.Text == Off ? null : StartOptions.EndpointOf(listen) ?? ClusterAddress.Towards(url) };
    }
}
