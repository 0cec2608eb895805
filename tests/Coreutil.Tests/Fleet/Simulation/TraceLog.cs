using Microsoft.Extensions.Logging;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>Passes the log of one fleetd on to the trace of a simulation.</summary>
internal sealed class TraceLog(Action<string> note, string machine) : ILogger
{
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        note($"{machine}: {formatter(state, exception)}");
}
