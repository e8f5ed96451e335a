using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>The network operations of port mapping. Every operation communicates only with the default gateway.</summary>
internal interface IGatewayChannel
{
    /// <summary>The route to the gateway.</summary>
    GatewayRoute Route { get; }

    /// <summary>Sends a UDP request, with retransmissions, and returns the first response for which <paramref name="parse"/> does not return null.</summary>
    /// <exception cref="PortMappingException">The gateway did not respond.</exception>
    Task<T> ExchangeAsync<T>(int port, byte[] request, Func<byte[], T?> parse, CancellationToken cancellationToken)
        where T : class;

    /// <summary>Sends a UDP request once and does not wait for a response.</summary>
    /// <exception cref="PortMappingException">The gateway is unreachable.</exception>
    void Send(int port, byte[] request);

    /// <summary>Waits until the gateway announces a restart or a new external address.</summary>
    /// <exception cref="SocketException">Multicast is unavailable.</exception>
    Task WaitForAnnouncementAsync(CancellationToken cancellationToken);

    /// <summary>Sends a SOAP request, or a GET request if <paramref name="soap"/> is null, and returns the response body.</summary>
    /// <exception cref="PortMappingException">The request failed, or the response is too large or is neither 200 nor a SOAP fault.</exception>
    Task<byte[]> RequestAsync(Uri url, SoapRequest? soap, CancellationToken cancellationToken);
}

/// <summary>Communicates with the default gateway over UDP and HTTP.</summary>
internal sealed class GatewayChannel(GatewayRoute route, TimeProvider time) : IGatewayChannel
{
    private const int Transmissions = 3;
    private const int MaxHeaderKilobytes = 8;
    private static readonly TimeSpan InitialTimeout = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HttpTimeout = TimeSpan.FromSeconds(5);

    /// <inheritdoc/>
    public GatewayRoute Route => route;

    /// <inheritdoc/>
    public async Task<T> ExchangeAsync<T>(int port, byte[] request, Func<byte[], T?> parse, CancellationToken cancellationToken)
        where T : class
    {
        var buffer = new byte[PortMappingLimits.MaxDatagramBytes];
        var gateway = new IPEndPoint(route.Router, port);
        try
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Bind(new IPEndPoint(route.Local, 0));
            for (var transmission = 0; transmission < Transmissions; transmission++)
            {
                await socket.SendToAsync(request, gateway, cancellationToken).ConfigureAwait(false);
                using var timeout = new TimedCancellation(ExponentialBackoff.GetDelay(InitialTimeout, transmission), time, cancellationToken);
                try
                {
                    while (true)
                    {
                        // Only the source address is checked, because SSDP servers may respond from any port.
                        var received = await socket.ReceiveFromAsync(buffer, gateway, timeout.Token).ConfigureAwait(false);
                        if (((IPEndPoint)received.RemoteEndPoint).Address.Equals(route.Router) && parse(buffer[..received.ReceivedBytes]) is { } response)
                        {
                            return response;
                        }
                    }
                }
                catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
                {
                    // Timed out: retransmit.
                }
            }
        }
        catch (SocketException e)
        {
            throw new PortMappingException(PortMappingFailure.Unsupported, e.Message, e);
        }

        throw new PortMappingException(PortMappingFailure.Unsupported, "no response");
    }

    /// <inheritdoc/>
    public void Send(int port, byte[] request)
    {
        try
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Bind(new IPEndPoint(route.Local, 0));
            socket.SendTo(request, new IPEndPoint(route.Router, port));
        }
        catch (SocketException e)
        {
            throw new PortMappingException(PortMappingFailure.Unsupported, e.Message, e);
        }
    }

    /// <inheritdoc/>
    public async Task WaitForAnnouncementAsync(CancellationToken cancellationToken)
    {
        using var socket = new MulticastSocket(PcpMessages.AnnouncementGroup, route.InterfaceIndex);
        var buffer = new byte[PortMappingLimits.MaxDatagramBytes];
        while (true)
        {
            var received = await socket.ReceiveAsync(buffer, cancellationToken).ConfigureAwait(false);
            if (received is var (length, source) && source.Equals(route.Router) && PcpMessages.IsAnnouncement(buffer.AsSpan(0, length)))
            {
                return;
            }
        }
    }

    /// <inheritdoc/>
    public async Task<byte[]> RequestAsync(Uri url, SoapRequest? soap, CancellationToken cancellationToken)
    {
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            MaxResponseHeadersLength = MaxHeaderKilobytes,
        };
        using var client = new HttpClient(handler) { MaxResponseContentBufferSize = PortMappingLimits.MaxBodyBytes, Timeout = Timeout.InfiniteTimeSpan };
        using var request = new HttpRequestMessage(soap is null ? HttpMethod.Get : HttpMethod.Post, url) { Headers = { ConnectionClose = true } };
        if (soap is not null)
        {
            request.Headers.Add("SOAPAction", soap.Action);
            request.Content = new ByteArrayContent(soap.Body) { Headers = { { "Content-Type", "text/xml; charset=\"utf-8\"" } } };
        }

        using var timeout = new TimedCancellation(HttpTimeout, time, cancellationToken);
        try
        {
            using var response = await client.SendAsync(request, timeout.Token).ConfigureAwait(false);
            if (response.StatusCode is HttpStatusCode.OK or HttpStatusCode.InternalServerError)
            {
                return await response.Content.ReadAsByteArrayAsync(timeout.Token).ConfigureAwait(false);
            }

            throw new PortMappingException(PortMappingFailure.Refused, $"HTTP status {(int)response.StatusCode}");
        }
        catch (HttpRequestException e)
        {
            // The exception's message can quote the router's bytes.
            throw new PortMappingException(PortMappingFailure.Refused, $"the HTTP request failed ({e.HttpRequestError})", e);
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PortMappingException(PortMappingFailure.Refused, $"the HTTP request timed out after {HttpTimeout.TotalSeconds} s", e);
        }
    }
}
