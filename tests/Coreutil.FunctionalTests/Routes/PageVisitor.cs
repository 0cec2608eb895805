using System.Collections.Concurrent;
using System.Net;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>
/// One client of versioned.js. It loads the page with its files, posts a form, holds a slow download, and asks for the protected path
/// without a login. Its requests go to the ingresses in turn.
/// </summary>
internal sealed class PageVisitor(string[] ingresses, string host, SocketsHttpHandler handler) : IDisposable
{
    private readonly HttpClient _client = new(handler) { Timeout = TimeSpan.FromMinutes(1) };
    private readonly List<Load> _loads = [];
    private int _requests;

    public static string Program => $"/usr/bin/node {Published.Root}/tests/Coreutil.FunctionalTests/Routes/Programs/versioned.js";

    public ConcurrentQueue<string> Failures { get; } = [];

    public int Changes => _loads.Zip(_loads.Skip(1)).Count(pair => pair.First.Version != pair.Second.Version);

    /// <summary>The page loads that have lacked a file, apart from one that spans this client's change of version.</summary>
    public int BrokenLoads => _loads.Where((load, index) => !load.IsWhole && !SpansChange(index)).Count();

    public Task RunBesideAsync(Task operation) =>
        Task.WhenAll(operation, RepeatAsync(VisitAsync, operation), RepeatAsync(() => ExpectAsync("/download", "xxxxxxxx"), operation));

    public override string ToString() =>
        $"{Failures.Count} of {_requests} requests failed, {_loads.Count(load => !load.IsWhole)} of {_loads.Count} pages lacked a file";

    public void Dispose() => _client.Dispose();

    /// <summary>
    /// The change may come between the last old page and its files. Each ingress learns of it by itself, so the first new page may also
    /// lack a file, but only at another ingress than its own.
    /// </summary>
    private bool SpansChange(int index)
    {
        var load = _loads[index];
        bool isLastOld = index + 1 < _loads.Count && _loads[index + 1].Version != load.Version;
        bool isFirstNew = index > 0 && _loads[index - 1].Version != load.Version;
        return isLastOld || (isFirstNew && !load.Lacking.Contains(load.Ingress));
    }

    private async Task RepeatAsync(Func<Task> visit, Task operation)
    {
        for (bool isLast = false; !isLast; await Task.Delay(150))
        {
            if (await Record.ExceptionAsync(visit) is { } failure)
            {
                Failures.Enqueue(failure.Message);
            }

            isLast = operation.IsCompleted;
        }
    }

    private async Task VisitAsync()
    {
        var page = await SendAsync("/", host);
        Assert.Equal(HttpStatusCode.OK, page.Status);
        var files = await Task.WhenAll(page.Body.Split(' ').Select(file => SendAsync(file, host)));
        _loads.Add(new(page.Body, page.Ingress, [.. files.Where(file => file.Status != HttpStatusCode.OK).Select(file => file.Ingress)]));
        await ExpectAsync("/form", "item=1", form: "item=1");
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync("/admin", host)).Status);
        Assert.Matches("Unauthorized|NotFound", $"{(await SendAsync("/admin", $"www.{host}")).Status}");
    }

    private async Task ExpectAsync(string path, string body, string? form = null)
    {
        var answer = await SendAsync(path, host, form);
        Assert.Equal((HttpStatusCode.OK, body), (answer.Status, answer.Body));
    }

    private async Task<(HttpStatusCode Status, string Body, string Ingress)> SendAsync(string path, string name, string? form = null)
    {
        string ingress = ingresses[Interlocked.Increment(ref _requests) % ingresses.Length];
        using var request = new HttpRequestMessage(form is null ? HttpMethod.Get : HttpMethod.Post, $"http://{ingress}{path}");
        (request.Headers.Host, request.Content) = (name, form is null ? null : new StringContent(form));
        using var response = await _client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync(), ingress);
    }

    /// <param name="Ingress">The one that has served the page.</param>
    /// <param name="Lacking">Those that have lacked one of its files.</param>
    private sealed record Load(string Version, string Ingress, string[] Lacking)
    {
        public bool IsWhole => Lacking.Length == 0;
    }
}
