using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Api.Health;

/// <summary>Checks that a stopped peer would be able to bind its configured ports if it were started.</summary>
internal static class PortFindings
{
    private const string TcpListenState = "0A";
    private const int InodeColumn = 9;
    private static readonly string[] SocketTables = ["/proc/net/tcp", "/proc/net/tcp6"];

    /// <summary>Returns a finding if the API port cannot be bound, or null otherwise.</summary>
    public static Finding? CheckApiPort(int port)
    {
        if (port == 0 || GetBindError(IPAddress.Loopback, port) is not { } error)
        {
            return null;
        }

        return Findings.Broken(
            "ports",
            $"Cannot use API port {port}: {error.Problem}.",
            $"{error.Remedy} the peer with a different --api-port (0 selects a free port)."
        );
    }

    /// <summary>Returns a finding if a listen address cannot be bound. Returns null if the port is free or the address is not a local TCP port.</summary>
    public static Finding? CheckListenAddress(Multiaddr address)
    {
        var ip = address.GetValue("ip4") ?? address.GetValue("ip6");
        if (ip is null || !int.TryParse(address.GetValue("tcp"), NumberStyles.None, CultureInfo.InvariantCulture, out var port))
        {
            return null;
        }

        if (port == 0 || GetBindError(IPAddress.Parse(ip), port) is not { } error)
        {
            return null;
        }

        return Findings.Broken("ports", $"Cannot listen on {address}: {error.Problem}.", $"{error.Remedy} the peer with a different --listen address.");
    }

    /// <summary>Returns whether a TCP port can be bound.</summary>
    public static bool IsFree(IPAddress address, int port) => GetBindError(address, port) is null;

    private static (string Problem, string Remedy)? GetBindError(IPAddress address, int port)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(address, port));
            socket.Listen(1);
            return null;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            var owner = FindPortOwner(port) ?? "another program";
            return ($"the port is in use by {owner}", "Stop that program, or start");
        }
        catch (SocketException e)
        {
            return (e.Message, "Start");
        }
    }

    /// <summary>
    /// Returns the program that listens on a port, or null if it cannot be determined. Works only on Linux and for the current user's processes.
    /// </summary>
    internal static string? FindPortOwner(int port)
    {
        var sockets = SocketTables
            .Where(File.Exists)
            .SelectMany(File.ReadLines)
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(columns => columns is [_, var local, _, TcpListenState, ..] && local.EndsWith($":{port:X4}", StringComparison.Ordinal))
            .Select(columns => $"socket:[{columns[InodeColumn]}]")
            .ToHashSet(StringComparer.Ordinal);
        if (sockets.Count == 0)
        {
            return null;
        }

        return Directory
            .EnumerateDirectories("/proc")
            .Where(process => int.TryParse(Path.GetFileName(process), NumberStyles.None, CultureInfo.InvariantCulture, out _))
            .Where(process => GetOpenHandles(process).Any(sockets.Contains))
            .Select(process => $"'{File.ReadAllText(Path.Combine(process, "comm")).Trim()}' (process {Path.GetFileName(process)})")
            .FirstOrDefault();
    }

    private static IEnumerable<string> GetOpenHandles(string process)
    {
        try
        {
            return [.. new DirectoryInfo(Path.Combine(process, "fd")).EnumerateFileSystemInfos().Select(handle => handle.LinkTarget).OfType<string>()];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The process has exited or belongs to another user.
            return [];
        }
    }
}
