using System.Diagnostics;
using System.Globalization;

namespace Coreutil.FunctionalTests;

/// <summary>A daemon under test. The start waits until the daemon answers, and the daemon ends with the test in any case.</summary>
internal sealed class Daemon : IAsyncDisposable
{
    private static readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(10) };

    private readonly Process _process;
    private readonly Lock _gate = new();
    private readonly StringWriter _log = new(CultureInfo.InvariantCulture);

    private Daemon(Process process)
    {
        _process = process;
        process.OutputDataReceived += (_, line) => Append(line.Data);
        process.ErrorDataReceived += (_, line) => Append(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    public static HttpClient Http => _http;

    public int ProcessId => _process.Id;

    public string Log
    {
        get
        {
            lock (_gate)
            {
                return _log.ToString();
            }
        }
    }

    public static async Task<Daemon> StartAsync(
        string file, IEnumerable<string> arguments, Func<Task<bool>> answers, IReadOnlyDictionary<string, string>? environment = null, string? directory = null)
    {
        var daemon = new Daemon(Published.Start(file, arguments, environment, directory));
        try
        {
            await daemon.UntilAsync(answers, TimeSpan.FromMinutes(1), "the daemon does not answer");
            return daemon;
        }
        catch
        {
            await daemon.DisposeAsync();
            throw;
        }
    }

    /// <summary>An etcd member on free ports, with the event window of the recorded cases.</summary>
    public static async Task<(Daemon Daemon, string Url)> StartEtcdAsync(
        string dataDirectory, int? port = null, string[]? arguments = null, IReadOnlyDictionary<string, string>? environment = null)
    {
        string url = $"http://127.0.0.1:{port ?? FreePorts.Next()}";
        string peer = $"http://127.0.0.1:{FreePorts.Next()}";
        var daemon = await StartAsync(
            Published.Link("etcd"),
            [
                "--name", "m", "--data-dir", dataDirectory, "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"m={peer}",
                .. arguments ?? [],
            ],
            () => SucceedsAsync($"{url}/health"),
            new Dictionary<string, string>(environment ?? new Dictionary<string, string>()) { ["ETCD_EVENT_WINDOW"] = "1000" });
        return (daemon, url);
    }

    public static async Task<(Daemon Daemon, string Url)> StartAsync(DebianEtcd etcd, string dataDirectory) =>
        (await StartAsync(etcd.Program, etcd.Arguments(dataDirectory), () => SucceedsAsync(etcd.HealthUrl)), etcd.Url);

    public static async Task<bool> SucceedsAsync(string url)
    {
        try
        {
            using var reply = await _http.GetAsync(new Uri(url));
            return reply.IsSuccessStatusCode;
        }
        catch (Exception notYet) when (notYet is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }

    /// <summary>Waits for a condition. A failure message contains the daemon's log.</summary>
    public async Task UntilAsync(Func<Task<bool>> condition, TimeSpan limit, string failure)
    {
        var waited = Stopwatch.StartNew();
        while (!await condition())
        {
            Assert.False(_process.HasExited, $"{failure}: the process ended with {(_process.HasExited ? _process.ExitCode : 0)}\n{Log}");
            Assert.True(waited.Elapsed < limit, $"{failure} (waited {limit})\n{Log}");
            await Polling.PauseAsync(waited.Elapsed);
        }
    }

    public Task SignalAsync(string signal) => Published.SignalAsync(signal, ProcessId.ToString(CultureInfo.InvariantCulture));

    /// <summary>Sends a signal and returns the exit code. It is 128 plus the signal if a signal ended the process.</summary>
    public async Task<int> EndAsync(string signal)
    {
        await SignalAsync(signal);
        return await WaitAsync();
    }

    /// <summary>Waits for the end of the process and returns its exit code.</summary>
    public async Task<int> WaitAsync()
    {
        using var late = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await _process.WaitForExitAsync(late.Token);
        return _process.ExitCode;
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            if (!_process.HasExited)
            {
                await EndAsync("TERM");
            }
        }
        finally
        {
            // unshare(1) ignores SIGTERM. A failed test must not leave its container behind.
            _process.Kill();
            _process.Dispose();
        }
    }

    private void Append(string? line)
    {
        lock (_gate)
        {
            _log.WriteLine(line);
        }
    }
}
