using Akka.Configuration;
using Akka.Dispatch;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// Runs an idle actor on the thread that sends it a message, which saves waking a pool thread. The mailbox still delivers one message at a time, in order. Use
/// it only for actors that route messages and never block.
/// </summary>
internal sealed class SenderThreadExecutor(Config config, IDispatcherPrerequisites prerequisites) : ExecutorServiceConfigurator(config, prerequisites)
{
    /// <summary>The ID of the dispatcher that uses this executor.</summary>
    public const string DispatcherId = "sender-thread-dispatcher";

    public override ExecutorService Produce(string id) => new Service(id);

    private sealed class Service(string id) : ExecutorService(id)
    {
        [ThreadStatic]
        private static bool _isRunning;

        public override void Execute(IRunnable run)
        {
            // A busy mailbox schedules itself again, which must neither hold the sender nor deepen its stack.
            if (_isRunning)
            {
                ThreadPool.UnsafeQueueUserWorkItem(Run, run, preferLocal: false);
            }
            else
            {
                Run(run);
            }
        }

        public override void Shutdown() { }

        private static void Run(IRunnable run)
        {
            _isRunning = true;
            try
            {
                run.Run();
            }
            finally
            {
                _isRunning = false;
            }
        }
    }
}
