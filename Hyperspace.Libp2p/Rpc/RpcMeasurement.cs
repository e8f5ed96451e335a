using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>Records the result of an RPC in the duration histogram and in the call's trace activity.</summary>
internal static class RpcMeasurement
{
    /// <summary>The status of a successful call. Failed calls use the name of their <see cref="RpcStatus"/>.</summary>
    public const string Ok = "Ok";

    /// <summary>Stops a call's activity and records the call's duration.</summary>
    /// <param name="calls">The duration histogram.</param>
    /// <param name="activity">The call's activity, or null.</param>
    /// <param name="method">The method name. Must be a known method, not untrusted input.</param>
    /// <param name="status">The call's final status.</param>
    /// <param name="duration">The call's duration.</param>
    public static void RecordCompletion(Histogram<double> calls, Activity? activity, string method, string status, TimeSpan duration)
    {
        if (activity is not null)
        {
            activity.SetTag("rpc.response.status_code", status);
            if (status != Ok)
            {
                activity.SetTag(Libp2pTelemetry.ErrorType, status).SetStatus(ActivityStatusCode.Error);
            }

            activity.Dispose();
        }

        if (calls.Enabled)
        {
            var tags = new TagList
            {
                { "rpc.system.name", Libp2pTelemetry.RpcSystem },
                { "rpc.method", method },
                { "rpc.response.status_code", status },
            };
            if (status != Ok)
            {
                tags.Add(Libp2pTelemetry.ErrorType, status);
            }

            calls.Record(duration.TotalSeconds, tags);
        }
    }
}
