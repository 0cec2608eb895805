using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>Clients that keep a <see cref="WebProgram"/> busy until they are stopped, and count the results of their requests.</summary>
internal sealed class Visitors(HttpClient client, string form) : IAsyncDisposable
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _firstEvent = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Task> _loops = [];
    private readonly ConcurrentQueue<string> _successes = [];
    private readonly ConcurrentQueue<string> _failures = [];

    public IReadOnlyCollection<string> Successes => _successes;

    public IReadOnlyCollection<string> Failures => _failures;

    /// <summary>Adds a visitor who sends the form and reads a page in turn. The program works on each request for these seconds.</summary>
    public void Add(int seconds) => _loops.Add(VisitAsync($"/work?seconds={seconds}", posts: _loops.Count % 2 == 1));

    /// <summary>Returns at the first event. Like an EventSource, the listener opens the stream again whenever it ends.</summary>
    public Task AddListenerAsync()
    {
        _loops.Add(ListenAsync());
        return _firstEvent.Task.WaitAsync(client.Timeout);
    }

    /// <summary>Closes the stream, and waits for the requests that are under way.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_loops);
    }

    public string Summarize()
    {
        var counts = _successes.Concat(_failures).CountBy(result => result).Select(count => $"{count.Value} x {count.Key}");
        return $"{_failures.Count} of {_successes.Count + _failures.Count} requests failed ({string.Join(", ", counts)})";
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task VisitAsync(string path, bool posts)
    {
        for (; !_stop.IsCancellationRequested; posts = !posts)
        {
            string method = posts ? "POST" : "GET";
            if (await FindErrorAsync(path, posts) is { } error)
            {
                _failures.Enqueue($"{method} {error}");
                await Task.Delay(_pause);
            }
            else
            {
                _successes.Enqueue($"{method} 200");
            }
        }
    }

    /// <summary>Sends one request. Returns null if the program has seen it whole, and as HTTPS.</summary>
    private async Task<string?> FindErrorAsync(string path, bool posts)
    {
        try
        {
            using var fields = new StringContent(form, new MediaTypeHeaderValue("application/x-www-form-urlencoded"));
            using var reply = await (posts ? client.PostAsync(path, fields) : client.GetAsync(path));
            if (reply.StatusCode != HttpStatusCode.OK)
            {
                return $"{(int)reply.StatusCode}";
            }

            string expected = posts ? $" POST https {form}" : " GET https ";
            string body = await reply.Content.ReadAsStringAsync();
            return body.EndsWith(expected, StringComparison.Ordinal) ? null : $"with the body '{body}'";
        }
        catch (Exception failure) when (failure is HttpRequestException or TaskCanceledException)
        {
            return failure.GetBaseException().Message;
        }
    }

    private async Task ListenAsync()
    {
        for (; !_stop.IsCancellationRequested; await Task.Delay(_pause))
        {
            try
            {
                await ReadStreamAsync();
            }
            catch (Exception end) when (end is IOException || _stop.IsCancellationRequested)
            {
                // An open stream may end in any way. Only an error in place of a stream would make an EventSource give up.
            }
            catch (Exception failure) when (failure is HttpRequestException or TaskCanceledException)
            {
                _failures.Enqueue($"stream {failure.GetBaseException().Message}");
            }
        }
    }

    private async Task ReadStreamAsync()
    {
        using var reply = await client.GetAsync("/events", HttpCompletionOption.ResponseHeadersRead, _stop.Token);
        var results = reply.StatusCode == HttpStatusCode.OK ? _successes : _failures;
        results.Enqueue($"stream {(int)reply.StatusCode}");
        using var lines = new StreamReader(await reply.Content.ReadAsStreamAsync());
        while (await lines.ReadLineAsync(_stop.Token) is { } line)
        {
            if (line == "data: tick")
            {
                _firstEvent.TrySetResult();
            }
        }
    }
}
