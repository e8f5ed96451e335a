using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Microsoft.Win32.SafeHandles;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>
/// A host on a <see cref="DelayedLink"/>: a network namespace whose only route is a TUN device. The namespace has no name, so the kernel removes it when its
/// last process and handle are gone, even if the benchmark is killed.
/// </summary>
internal sealed class LinkHost : IDisposable
{
    private const string CurrentNamespace = "/proc/thread-self/ns/net";
    private readonly SafeFileHandle _namespace;
    private long _receivedBytes;
    private volatile bool _isDropped;

    private LinkHost(string name, IPAddress address, SafeFileHandle networkNamespace, SafeFileHandle device) =>
        (Name, Address, _namespace, Device) = (name, address, networkNamespace, device);

    public string Name { get; }

    public IPAddress Address { get; }

    /// <summary>The TUN device. Each read returns one IP packet that the host sent.</summary>
    public SafeFileHandle Device { get; }

    /// <summary>The total size of the IP packets delivered to this host, headers included.</summary>
    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);

    /// <summary>Whether the link silently discards all packets from and to this host.</summary>
    public bool IsDropped => _isDropped;

    public static async Task<LinkHost> CreateAsync(string name, IPAddress address)
    {
        var host = RunAndRestoreNamespace(() =>
        {
            Libc.Check(Libc.Unshare(Libc.NewNetworkNamespace), "create a network namespace");
            var device = File.OpenHandle("/dev/net/tun", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);

            // The C structure ifreq: a name of 16 bytes, then the flags IFF_TUN and IFF_NO_PI.
            Span<byte> request = stackalloc byte[40];
            "tun0"u8.CopyTo(request);
            BitConverter.TryWriteBytes(request[16..], (short)0x1001);
            Libc.Check(Libc.Control(device, Libc.TunSetInterface, request), "create a TUN device");
            return new LinkHost(name, address, File.OpenHandle(CurrentNamespace), device);
        });

        // The queue holds a whole congestion window, so no packet is lost. Reno's slow start depends only on round trips, not on jitter.
        await host.ConfigureAsync(
            "link set lo up",
            $"address add {address}/32 dev tun0",
            "link set tun0 txqueuelen 20000 up",
            "route add default dev tun0 congctl reno"
        );
        return host;
    }

    /// <summary>Runs a function in this host's namespace. Sockets and processes that the function creates synchronously stay in the namespace.</summary>
    public T Enter<T>(Func<T> function) =>
        RunAndRestoreNamespace(() =>
        {
            Libc.Check(Libc.SetNamespace(_namespace, Libc.NewNetworkNamespace), "enter a network namespace");
            return function();
        });

    /// <summary>Creates a TCP socket in this host's namespace.</summary>
    public Socket CreateSocket() => Enter(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true });

    /// <summary>Creates an HTTP handler that connects from this host. Requests to 127.0.0.1 reach the host's own servers without delay.</summary>
    public SocketsHttpHandler CreateHttpHandler() =>
        new()
        {
            UseProxy = false,
            ConnectCallback = async (context, cancellationToken) =>
            {
                var socket = CreateSocket();
                try
                {
                    await socket.ConnectAsync(IPAddress.Parse(context.DnsEndPoint.Host), context.DnsEndPoint.Port, cancellationToken);
                    return new NetworkStream(socket, ownsSocket: true);
                }
                catch
                {
                    socket.Dispose();
                    throw;
                }
            },
        };

    /// <summary>Makes connections between two hosts fail immediately, or allows them again. Unlike a dropped SYN, this leaves no dial in flight.</summary>
    public Task SetUnreachableAsync(LinkHost other, bool isUnreachable)
    {
        var verb = isUnreachable ? "add" : "delete";
        return Task.WhenAll(ConfigureAsync($"route {verb} unreachable {other.Address}"), other.ConfigureAsync($"route {verb} unreachable {Address}"));
    }

    /// <summary>Silently discards all further packets from and to this host.</summary>
    public void Drop() => _isDropped = true;

    /// <summary>Passes an IP packet to this host's network stack.</summary>
    public void Deliver(byte[] packet)
    {
        if (Libc.Write(Device, packet, packet.Length) > 0)
        {
            Interlocked.Add(ref _receivedBytes, packet.Length);
        }
    }

    public void Dispose()
    {
        Device.Dispose();
        _namespace.Dispose();
    }

    private static T RunAndRestoreNamespace<T>(Func<T> function)
    {
        using var original = File.OpenHandle(CurrentNamespace);
        try
        {
            return function();
        }
        finally
        {
            Libc.Check(Libc.SetNamespace(original, Libc.NewNetworkNamespace), "switch network namespaces");
        }
    }

    private async Task ConfigureAsync(params string[] commands)
    {
        using var ip = Enter(() => Process.Start(new ProcessStartInfo("ip", "-batch -") { RedirectStandardInput = true, RedirectStandardError = true })!);
        await ip.StandardInput.WriteLineAsync(string.Join('\n', commands));
        ip.StandardInput.Close();
        var error = await ip.StandardError.ReadToEndAsync();
        await ip.WaitForExitAsync();
        if (ip.ExitCode != 0)
        {
            throw new InvalidOperationException($"Cannot configure host {Name} with '{string.Join("; ", commands)}': {error}");
        }
    }
}
