using System.Diagnostics;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>One tab of a real Chromium, controlled with the DevTools protocol. An uncaught exception of the page fails the test.</summary>
internal sealed class Browser(Daemon process) : IAsyncDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(2);
    private readonly ClientWebSocket _socket = new();
    private int _calls;
    private int _loads;
    private string _lastLoadError = "none";

    public static async Task<Browser> StartAsync(string profile)
    {
        int port = FreePorts.Next();
        string[] arguments =
        [
            .. Chromium.FindLauncherArguments(),
            "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage",
            "--no-proxy-server", "--host-resolver-rules=MAP * 127.0.0.1", $"--user-data-dir={profile}", $"--remote-debugging-port={port}", "about:blank",
        ];
        var browser = new Browser(await Daemon.StartAsync(Chromium.Launcher, arguments, () => Task.FromResult(true)));
        try
        {
            await browser.ConnectAsync($"http://127.0.0.1:{port}/json");
            return browser;
        }
        catch
        {
            await browser.DisposeAsync();
            throw;
        }
    }

    /// <param name="loads">2 for a page that sends the browser on to another one.</param>
    public async Task OpenAsync(string url, int loads = 1)
    {
        using var late = new CancellationTokenSource(_patience);
        _loads = 0;
        await CallAsync("Page.navigate", new() { ["url"] = url });
        while (_loads < loads)
        {
            await ReceiveAsync(url, late.Token);
        }
    }

    public Task TrustAllAsync() => CallAsync("Security.setIgnoreCertificateErrors", new() { ["ignore"] = true });

    public async Task<string> EvaluateAsync(string script)
    {
        var result = (await CallAsync("Runtime.evaluate", new() { ["expression"] = script, ["awaitPromise"] = true }))["result"]!;
        return $"{result["value"] ?? result["description"]}";
    }

    /// <summary>Waits until the visible text of an element contains <paramref name="text"/>. All white space counts as one blank.</summary>
    public async Task UntilAsync(string selector, string text)
    {
        var waited = Stopwatch.StartNew();
        while (await ReadAsync(selector) is var shown && !shown.Contains(text, StringComparison.Ordinal))
        {
            if (waited.Elapsed >= _patience)
            {
                Assert.Fail($"{selector} shows \"{shown}\" without \"{text}\". The page shows: {await ReadAsync("body")}");
            }

            await Task.Delay(100);
        }
    }

    public async Task PressAsync(params string[] keys)
    {
        foreach (string key in keys)
        {
            var (code, text) = key switch { "Tab" => (9, ""), "Shift+Tab" => (9, ""), "Enter" => (13, "\r"), "Escape" => (27, ""), _ => (0, key) };
            foreach (string type in (string[])["keyDown", "keyUp"])
            {
                await CallAsync(
                    "Input.dispatchKeyEvent",
                    new() { ["type"] = type, ["key"] = key.Split('+')[^1], ["windowsVirtualKeyCode"] = code, ["text"] = text, ["modifiers"] = key == "Shift+Tab" ? 8 : 0 });
            }
        }
    }

    /// <summary>Clicks with the mouse on the first visible button with this text, when there is one.</summary>
    /// <param name="count">2 sends the second half of a double click.</param>
    public async Task ClickAsync(string scope, string text, int count = 1)
    {
        string findCentre = $$"""
            (() => {
              const isMeant = button => button.checkVisibility() && button.textContent === '{{text}}';
              const button = [...document.querySelectorAll('{{scope}} button')].find(isMeant);
              button?.scrollIntoView({ block: 'center' });
              const box = button?.getBoundingClientRect();
              return box ? JSON.stringify([box.x + box.width / 2, box.y + box.height / 2]) : '';
            })()
            """;
        var waited = Stopwatch.StartNew();
        string centre;
        while ((centre = await EvaluateAsync(findCentre)).Length == 0)
        {
            Assert.True(waited.Elapsed < _patience, $"{scope} has no button {text}");
            await Task.Delay(100);
        }

        var point = JsonNode.Parse(centre)!;
        var (x, y) = ((double)point[0]!, (double)point[1]!);
        foreach (string type in (string[])["mousePressed", "mouseReleased"])
        {
            await CallAsync(
                "Input.dispatchMouseEvent",
                new() { ["type"] = type, ["x"] = x, ["y"] = y, ["button"] = "left", ["clickCount"] = count });
        }
    }

    public Task TypeAsync(string text) => PressAsync([.. text.Select(letter => $"{letter}")]);

    /// <summary>Returns the page as a screen reader gets it, as <c>role: name</c>.</summary>
    public async Task<string[]> ReadAccessibleAsync() =>
    [
        .. (await CallAsync("Accessibility.getFullAXTree", []))["nodes"]!.AsArray()
            .Where(node => !(bool)node!["ignored"]!).Select(node => $"{node!["role"]?["value"]}: {node["name"]?["value"]}"),
    ];

    public Task PreferAsync(string scheme) =>
        CallAsync("Emulation.setEmulatedMedia", new() { ["features"] = JsonNode.Parse($$"""[{"name":"prefers-color-scheme","value":"{{scheme}}"}]""") });

    public Task ResizeAsync(int width, int height) =>
        CallAsync("Emulation.setDeviceMetricsOverride", new() { ["width"] = width, ["height"] = height, ["deviceScaleFactor"] = 1, ["mobile"] = false });

    /// <summary>Saves a picture in <c>out/pages</c>, for the documents.</summary>
    public async Task PhotographAsync(string name) => await File.WriteAllBytesAsync(
        Path.Combine(Directory.CreateDirectory(Path.Combine(Published.Root, "out", "pages")).FullName, name),
        Convert.FromBase64String($"{(await CallAsync("Page.captureScreenshot", []))["data"]}"));

    public ValueTask DisposeAsync()
    {
        _socket.Dispose();
        return process.DisposeAsync();
    }

    private Task<string> ReadAsync(string selector) =>
        EvaluateAsync($"document.querySelector('{selector}')?.innerText.replace(/\\s+/g, ' ')");

    private async Task ConnectAsync(string url)
    {
        await process.UntilAsync(() => Daemon.SucceedsAsync($"{url}/version"), _patience, "chromium does not answer");
        using var http = new HttpClient();
        using var tab = await http.PutAsync(new Uri($"{url}/new"), null);
        await _socket.ConnectAsync(new($"{JsonNode.Parse(await tab.Content.ReadAsStringAsync())!["webSocketDebuggerUrl"]}"), CancellationToken.None);
        await CallAsync("Runtime.enable", []);
        await CallAsync("Page.enable", []);
        await CallAsync("Network.enable", []);
        await CallAsync("Emulation.setFocusEmulationEnabled", new() { ["enabled"] = true });
        await ResizeAsync(1280, 920);
    }

    private async Task<JsonNode> CallAsync(string method, JsonObject parameters)
    {
        using var late = new CancellationTokenSource(_patience);
        var call = new JsonObject { ["id"] = ++_calls, ["method"] = method, ["params"] = parameters };
        await _socket.SendAsync(Encoding.UTF8.GetBytes(call.ToJsonString()), WebSocketMessageType.Text, endOfMessage: true, late.Token);
        for (; ; )
        {
            var message = await ReceiveAsync(method, late.Token);
            if ((int?)message["id"] == _calls)
            {
                return message["result"]!;
            }
        }
    }

    private async Task<JsonNode> ReceiveAsync(string awaited, CancellationToken cancel)
    {
        await using var stream = WebSocketStream.CreateReadableMessageStream(_socket);
        var message = (await JsonNode.ParseAsync(stream, cancellationToken: cancel))!;
        _lastLoadError = (string?)message["params"]?["errorText"] ?? _lastLoadError;

        bool hasThrown = (string?)message["method"] == "Runtime.exceptionThrown";
        Assert.False(hasThrown || message["error"] is not null, $"{awaited}: {message}\nthe last failed request: {_lastLoadError}");
        _loads += (string?)message["method"] == "Page.loadEventFired" ? 1 : 0;
        return message;
    }
}
