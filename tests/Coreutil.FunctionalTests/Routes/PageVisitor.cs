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
    private readonly List<(string Version, bool IsWhole)> _loads = [];
    private int _requests;

    public static string Program => $"/usr/bin/node {Published.Root}/tests/Coreutil.FunctionalTests/Routes/Programs/versioned.js";

    public ConcurrentQueue<string> Failures { get; } = [];

    public int Changes => _loads.Zip(_loads.Skip(1)).Count(pair => pair.First.Version != pair.Second.Version);

    /// <summary>The page loads that have lacked a file, apart from the one in which this client has changed its version.</summary>
    public int BrokenLoads => _loads.Zip(_loads.Skip(1)).Count(pair => !pair.First.IsWhole && pair.First.Version == pair.Second.Version);

    public Task RunBesideAsync(Task operation) =>
        Task.WhenAll(operation, RepeatAsync(VisitAsync, operation), RepeatAsync(() => ExpectAsync("/download", "xxxxxxxx"), operation));

    public override string ToString() =>
        $"{Failures.Count} of {_requests} requests failed, {_loads.Count(load => !load.IsWhole)} of {_loads.Count} pages lacked a file";

    public void Dispose() => _client.Dispose();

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
        _loads.Add((page.Body, files.All(file => file.Status == HttpStatusCode.OK)));
        await ExpectAsync("/form", "item=1", form: "item=1");
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync("/admin", host)).Status);
        Assert.Matches("Unauthorized|NotFound", $"{(await SendAsync("/admin", $"www.{host}")).Status}");
    }

    private async Task ExpectAsync(string path, string body, string? form = null) =>
        Assert.Equal((HttpStatusCode.OK, body), await SendAsync(path, host, form));

    private async Task<(HttpStatusCode Status, string Body)> SendAsync(string path, string name, string? form = null)
    {
        string ingress = ingresses[Interlocked.Increment(ref _requests) % ingresses.Length];
        using var request = new HttpRequestMessage(form is null ? HttpMethod.Get : HttpMethod.Post, $"http://{ingress}{path}");
        (request.Headers.Host, request.Content) = (name, form is null ? null : new StringContent(form));
        using var response = await _client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
