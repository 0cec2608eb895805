using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace Coreutil.FunctionalTests.Recorded;

/// <summary>A command that has only the given environment variables. Its output can be read while it runs.</summary>
internal sealed class CapturedProcess : IDisposable
{
    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly StringBuilder _error = new();
    private readonly Task _captured;

    public CapturedProcess(string file, IEnumerable<string> arguments, IEnumerable<KeyValuePair<string, string>> environment, string input, string? directory = null)
    {
        _process = Published.Start("/usr/bin/env", ["-i", .. environment.Select(variable => $"{variable.Key}={variable.Value}"), file, .. arguments], directory: directory);
        _captured = Task.WhenAll(CaptureAsync(_process.StandardOutput, _output), CaptureAsync(_process.StandardError, _error));
        _process.StandardInput.Write(input);
        _process.StandardInput.Close();
    }

    public string Output => Read(_output);

    public string Error => Read(_error);

    public Task SignalAsync(string signal) => Published.SignalAsync(signal, _process.Id.ToString(CultureInfo.InvariantCulture));

    /// <summary>Waits until the process has ended and closed its output. The test fails after a minute.</summary>
    public async Task<int> EndAsync()
    {
        using var late = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        await _process.WaitForExitAsync(late.Token);
        await _captured.WaitAsync(late.Token);
        return _process.ExitCode;
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            _process.Kill(entireProcessTree: true);
        }

        _process.Dispose();
    }

    private static async Task CaptureAsync(StreamReader source, StringBuilder captured)
    {
        char[] buffer = new char[4096];
        while (await source.ReadAsync(buffer) is > 0 and var count)
        {
            lock (captured)
            {
                captured.Append(buffer, 0, count);
            }
        }
    }

    private static string Read(StringBuilder captured)
    {
        lock (captured)
        {
            return captured.ToString();
        }
    }
}
