using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>
/// Gives a sandbox its own network namespace, which reaches only public IPv4 addresses and the granted hosts. slirp4netns carries the traffic, and nftables
/// filters each packet by its address, so a DNS name cannot lead to a blocked host. Neither program needs root.
/// </summary>
internal static class SandboxNetwork
{
    // slirp4netns maps these addresses to the host's loopback interface and to its resolver. No real network uses this range (RFC 5737).
    private const string Subnet = "192.0.2.0/24";
    private const string HostLoopback = "192.0.2.2";
    private const string Resolver = "192.0.2.3";

    // Runs in the new namespace. $1 is nft, $2 is the rules, and the other arguments are the bubblewrap command. The script:
    // 1. Reads the user's real IDs, allows loopback traffic to be redirected, and loads the rules.
    // 2. Prints an empty line to signal that the router can attach.
    // 3. Waits for an empty line, which Start sends once the router is ready.
    // 4. Runs the server in a nested user namespace, so that the server cannot change the rules.
    private const string NamespaceScript = """
        read -r _ uid _ </proc/self/uid_map && read -r _ gid _ </proc/self/gid_map &&
          echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet && "$1" "$2" && echo && read -r _ &&
          bwrap=$3 && shift 3 && exec "$bwrap" --unshare-user --uid "$uid" --gid "$gid" "$@"
        """;

    // $0 is slirp4netns, and $1 is a process in the namespace. slirp4netns writes a byte to standard output (as descriptor 3) when it is ready.
    // It exits when its standard input (as descriptor 4) closes, which also happens if the peer is killed.
    private const string RouterScript =
        $"""exec "$0" --configure --mtu=65520 --cidr={Subnet} --enable-seccomp --ready-fd=3 --exit-fd=4 "$1" tap0 4<&0 3>&1 >/dev/null 2>&1""";

    private static readonly TimeSpan SetupTimeout = TimeSpan.FromSeconds(30);
    private static readonly Lazy<string?> ProbeResult = new(Probe);

    /// <summary>The reason why the network cannot be restricted on this machine, or null. The first read starts a test process.</summary>
    public static string? UnavailableReason => ProbeResult.Value;

    /// <summary>Parses a grant of the form HOST or HOST:PORT. Returns null if it is invalid. The port is -1 if the grant has none.</summary>
    public static Uri? ParseGrant(string grant)
    {
        var hasValidCharacters = grant.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_' or ':');
        if (!hasValidCharacters || !Uri.TryCreate($"grant://{grant}", UriKind.Absolute, out var host))
        {
            return null;
        }

        return host.Host.Length > 0 && host.Port != 0 ? host : null;
    }

    /// <summary>Starts a bubblewrap command in a restricted network. Pass the router to <see cref="Stop"/> after the server has exited.</summary>
    /// <param name="start">The command, with all standard streams redirected.</param>
    /// <param name="grants">The hosts that the server may reach in addition to the internet.</param>
    /// <exception cref="IOException">The network could not be set up. The server has not run.</exception>
    public static (Process Server, Process Router) Start(ProcessStartInfo start, IReadOnlyList<string> grants)
    {
        var slirp = Find("slirp4netns");
        WrapInNamespace(start, grants);
        var server = Bubblewrap.Start(start);
        Process? router = null;
        try
        {
            if (!WaitUntilReady(server))
            {
                // Reading the error could block while the process runs.
                server.Kill(entireProcessTree: true);
                var error = server.StandardError.ReadLine();
                throw new IOException($"The network namespace could not be set up ({error}). Allow user namespaces and nftables.");
            }

            router = StartRouter(slirp, server.Id);
            if (!WaitUntilReady(router))
            {
                throw new IOException("slirp4netns could not start. Check that this user can open /dev/net/tun.");
            }

            // NamespaceScript waits for this line before it runs the server.
            server.StandardInput.BaseStream.Write("\n"u8);
            return (server, router);
        }
        catch
        {
            server.Kill(entireProcessTree: true);
            server.Dispose();
            if (router is not null)
            {
                Stop(router);
            }

            throw;
        }
    }

    /// <summary>Stops and disposes a sandbox's router.</summary>
    public static void Stop(Process router)
    {
        router.StandardInput.Close();
        router.StandardOutput.Close();
        router.Kill();
        router.Dispose();
    }

    private static Process StartRouter(string slirp, int serverId)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-c", RouterScript, slirp, serverId.ToString(CultureInfo.InvariantCulture)])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        return Process.Start(start)!;
    }

    private static void WrapInNamespace(ProcessStartInfo start, IReadOnlyList<string> grants)
    {
        string[] arguments =
        [
            "--map-root-user",
            "--net",
            "/bin/sh",
            "-c",
            NamespaceScript,
            "sh",
            Find("nft"),
            CreateRules(grants),
            start.FileName,
            .. start.ArgumentList,
        ];
        start.FileName = Find("unshare");
        start.ArgumentList.Clear();
        Array.ForEach(arguments, start.ArgumentList.Add);
    }

    // A process signals readiness with one byte of output. Killing it on timeout ends the blocking read.
    private static bool WaitUntilReady(Process process)
    {
        using var timeout = new CancellationTokenSource(SetupTimeout, RealTime.Clock);
        using var kill = timeout.Token.Register(() => process.Kill(entireProcessTree: true));
        return process.StandardOutput.BaseStream.ReadByte() >= 0;
    }

    // Debian installs nft outside the PATH of ordinary users.
    private static string Find(string program) =>
        Programs.Find(program)
        ?? Programs.Find($"/usr/sbin/{program}")
        ?? throw new IOException($"{program} is not installed. Install the slirp4netns, nftables and util-linux packages, then restart the peer.");

    private static string CreateRules(IReadOnlyList<string> grants)
    {
        // This machine and its LAN can have public addresses.
        var blocked = NetworkInterface
            .GetAllNetworkInterfaces()
            .SelectMany(device => device.GetIPProperties().UnicastAddresses)
            .Select(own => (own.Address, own.PrefixLength))
            .Concat(PublicAddresses.SpecialPurposeNetworks.Select(network => (Address: network.BaseAddress, network.PrefixLength)))
            .Where(network => network.Address.AddressFamily == AddressFamily.InterNetwork)
            .Select(network => $"ip daddr {network.Address}/{network.PrefixLength} reject;");

        var redirected = new List<string>();
        var accepted = new List<string>();
        foreach (var host in grants.Select(grant => ParseGrant(grant)!))
        {
            var portMatch = host.Port > 0 ? $"meta l4proto {{ tcp, udp }} th dport {host.Port}" : "";
            foreach (var address in Resolve(host.Host))
            {
                var match = $"ip daddr {address} {portMatch}";
                if (address.Equals(IPAddress.Loopback))
                {
                    redirected.Add($"{match} dnat to {HostLoopback};");
                }
                else
                {
                    accepted.Add($"{match} accept;");
                }
            }
        }

        return $$"""
            table ip sandbox {
              chain redirects {
                type nat hook output priority -100;
                udp dport 53 dnat to {{Resolver}}; tcp dport 53 dnat to {{Resolver}};
                {{string.Concat(redirected)}}
              }
              chain sources { type nat hook postrouting priority 100; ct status dnat masquerade; }
              chain egress {
                type filter hook output priority 0;
                ct status dnat accept; oifname lo accept;
                {{string.Concat(accepted)}}
                {{string.Concat(blocked)}}
              }
            }
            table ip6 sandbox {
              chain egress { type filter hook output priority 0; oifname != lo reject; }
            }
            """;
    }

    private static IPAddress[] Resolve(string host)
    {
        try
        {
            return Dns.GetHostAddresses(host, AddressFamily.InterNetwork);
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            throw new IOException($"The granted host '{host}' has no usable IPv4 address. Correct allowHosts.", e);
        }
    }

    private static string? Probe()
    {
        if (Bubblewrap.UnavailableReason is { } reason)
        {
            return reason;
        }

        var start = new ProcessStartInfo("/bin/sh", ["-c", "echo"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        Bubblewrap.Wrap(start, ["--ro-bind", "/", "/", "--proc", "/proc", "--dev", "/dev"]);
        try
        {
            var (server, router) = Start(start, []);
            using (server)
            {
                var hasRun = WaitUntilReady(server);
                Stop(router);
                return hasRun ? null : $"bubblewrap cannot run in a user namespace ({server.StandardError.ReadLine()}).";
            }
        }
        catch (IOException e)
        {
            return e.Message;
        }
    }
}
