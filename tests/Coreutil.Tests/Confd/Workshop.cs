using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Tests.Confd;

/// <summary>A temporary confdir with the log in memory. It is deleted after the test.</summary>
internal sealed class Workshop : IDisposable, ILogger
{
    private readonly string _root = Directory.CreateTempSubdirectory("confd").FullName;
    private readonly ConcurrentQueue<string> _log = new();

    public Workshop()
    {
        Directory.CreateDirectory(this["conf.d"]);
        Directory.CreateDirectory(this["templates"]);
        Directory.CreateDirectory(this["partials"]);
    }

    public ConfdSettings Settings => new()
    {
        ConfigDirectory = _root,
        IsForkForm = IsForkForm,
        Environment = ImmutableDictionary<string, string>.Empty.Add("PATH", "/bin:/usr/bin"),
    };

    public bool IsForkForm { get; init; }

    public IReadOnlyCollection<string> Log => _log;

    /// <summary>The lowest level that is logged.</summary>
    public LogLevel LeastLevel { get; set; }

    public string this[string name] => Path.Combine(_root, name);

    /// <summary>Writes the resource NAME.toml with the template NAME.tmpl and the destination NAME. The further lines are added to the resource.</summary>
    public ResourceFile Resource(string name, string template, string lines = "")
    {
        File.WriteAllText(this[$"templates/{name}.tmpl"], template);
        File.WriteAllText(this[$"conf.d/{name}.toml"], $"[template]\nsrc = \"{name}.tmpl\"\ndest = \"{this[name]}\"\nkeys = [\"/\"]\n{lines}\n");
        var reading = ResourceReader.Load(this[$"conf.d/{name}.toml"], Settings);
        Assert.Empty(reading.Errors);
        return reading.Resource;
    }

    public Batch Batch(IBackend backend, ConfdSettings? settings = null, TextWriter? diff = null, TimeProvider? time = null)
    {
        var used = settings ?? Settings;
        var clock = time ?? TimeProvider.System;
        var status = new StatusBoard(used.Backend, used.StatusFile, this, clock);
        return new Batch(new ResourceRun(used, backend, this, clock, diff), used, this, status, clock);
    }

    public string Read(string name) => File.Exists(this[name]) ? File.ReadAllText(this[name]) : "";

    /// <summary>Returns when the file satisfies the condition. The test fails if this takes too long.</summary>
    public Task UntilAsync(string name, Func<string, bool> holds) => UntilAsync(() => holds(Read(name)), () => $"{name} holds \"{Read(name)}\"");

    public Task UntilLoggedAsync(string text) =>
        UntilAsync(() => _log.Any(line => line.Contains(text, StringComparison.Ordinal)), () => $"the log does not say \"{text}\"");

    private async Task UntilAsync(Func<bool> isReached, Func<string> otherwise)
    {
        using var late = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        while (!isReached())
        {
            Assert.False(late.IsCancellationRequested, $"{otherwise()}; log:\n{string.Join('\n', _log)}");
            await Task.Delay(5, TestContext.Current.CancellationToken);
        }
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LeastLevel;

    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _log.Enqueue(formatter(state, exception));
}
