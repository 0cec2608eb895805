using System.Reflection;
using Coreutil.FunctionalTests.Running;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestFramework(typeof(QueuedTestFramework))]

namespace Coreutil.FunctionalTests.Running;

/// <summary>xunit with a <see cref="TestQueue"/>. Only the innermost class adds something, and the others hand it to xunit.</summary>
public sealed class QueuedTestFramework : XunitTestFramework
{
    protected override ITestFrameworkExecutor CreateExecutor(Assembly assembly) =>
        new Executor(new XunitTestAssembly(assembly, configFilePath: null, version: assembly.GetName().Version));

    private sealed class Executor(IXunitTestAssembly assembly) : XunitTestFrameworkExecutor(assembly)
    {
        public override async ValueTask RunTestCases(
            IReadOnlyCollection<IXunitTestCase> testCases,
            IMessageSink executionMessageSink,
            ITestFrameworkExecutionOptions executionOptions,
            CancellationToken cancellationToken)
        {
            await using var context = new Context(TestAssembly, testCases, executionMessageSink, executionOptions, cancellationToken);
            await context.InitializeAsync();
            await new Runner().RunAsync(context);
        }
    }

    private sealed class Runner : XunitTestAssemblyRunner
    {
        public ValueTask<RunSummary> RunAsync(Context context) => Run(context);
    }

    private sealed class Context(
        IXunitTestAssembly assembly,
        IReadOnlyCollection<IXunitTestCase> tests,
        IMessageSink sink,
        ITestFrameworkExecutionOptions options,
        CancellationToken cancel) : XunitTestAssemblyRunnerContext(assembly, tests, sink, options, cancel)
    {
        protected override ExecutionScheduler CreateScheduler() =>
            MaxParallelThreads > 0 ? new QueuedScheduler(new(MaxParallelThreads)) : base.CreateScheduler();
    }

    private sealed class QueuedScheduler(TestQueue queue) : ExecutionScheduler
    {
        private readonly ExecutionScheduler _unlimited = CreateUnlimited();
        private readonly IdleWatch _idle = new(queue.OnIdle);

        public override async ValueTask<T> RunParallelTask<T>(Func<ValueTask<T>> taskFactory, CancellationToken cancellationToken)
        {
            var test = TestContext.Current.TestCase;
            var needs = SlowTests.NeedsOf(test?.TestClassName ?? "", test?.TestMethodName ?? "");
            await queue.EnterAsync(needs);
            try
            {
                return await _unlimited.RunParallelTask(taskFactory, cancellationToken);
            }
            finally
            {
                queue.Leave(needs);
            }
        }

        public override ValueTask<T> RunSequentialTask<T>(Func<ValueTask<T>> taskFactory, CancellationToken cancellationToken) =>
            _unlimited.RunSequentialTask(taskFactory, cancellationToken);

        public override async ValueTask DisposeAsync()
        {
            _idle.Dispose();
            await _unlimited.DisposeAsync();
            await base.DisposeAsync();
        }
    }
}
