using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;

namespace Coreutil.FunctionalTests.Releases;

internal sealed record TourAnswer(string Method, string Path, int Status, string? MediaType, string Body);

/// <summary>
/// Asks the published binary, and notes each route and JSON field that it answers with. A refused request notes nothing, so a tour also
/// runs with an older release. <c>{name}</c> stands for a value that differs between runs, and the entries keep the name.
/// </summary>
internal sealed class Tour
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly Dictionary<string, string> _values = [];
    private readonly List<string> _entries = [];
    private readonly Stack<Daemon> _daemons = [];

    public HttpClient Http { get; set; } = Daemon.Http;

    /// <summary>The responses that had the expected status.</summary>
    public List<TourAnswer> Answers { get; } = [];

    /// <summary>Levels of JSON below this depth are not noted. They depend on the moment, or describe other answers.</summary>
    public int MaxDepth { get; set; } = int.MaxValue;

    public string this[string name]
    {
        get => _values[name];
        set => _values[name] = value;
    }

    public static async Task<List<string>> RunAsync(Func<Tour, Task> visit)
    {
        using var directory = new TemporaryDirectory();
        var tour = new Tour { ["dir"] = directory.Path };
        try
        {
            await visit(tour);
            return tour._entries;
        }
        finally
        {
            foreach (var daemon in tour._daemons)
            {
                await daemon.DisposeAsync();
            }
        }
    }

    public void Note(string entry) => _entries.Add(entry);

    /// <summary>Gives each server a URL with a free port.</summary>
    public void Reserve(params string[] servers)
    {
        foreach (string server in servers)
        {
            _values[server] = $"http://127.0.0.1:{FreePorts.Next()}";
        }
    }

    public void Write(string file, string text)
    {
        string path = Path.Combine(_values["dir"], file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, Expand(text));
    }

    /// <summary>Starts a daemon for the rest of the tour.</summary>
    public async Task<Daemon> StartAsync(string command)
    {
        _daemons.Push(await Daemon.StartAsync(Published.Binary, Words(command), () => Task.FromResult(true)));
        return _daemons.Peek();
    }

    /// <summary>Waits until a URL answers with success and with this text. A failure shows the log of the latest daemon.</summary>
    public Task UntilAsync(string url, string text = "") => UntilAsync(() => HasTextAsync(Expand(url), text), $"{url} lacks '{text}'");

    public Task UntilAsync(Func<Task<bool>> condition, string failure) => _daemons.Peek().UntilAsync(condition, _timeout, failure);

    /// <summary>Sends "METHOD PATH [BODY]" to a server, and returns the answer. A body that begins with a bracket is JSON.</summary>
    /// <param name="server">A name that <see cref="Reserve"/> has got.</param>
    /// <param name="request">The request.</param>
    /// <param name="error">The status of an error that the request provokes. By default the answer must be a success.</param>
    public async Task<string?> AskAsync(string server, string request, int? error = null)
    {
        string[] parts = request.Split(' ', 3);
        using var message = new HttpRequestMessage(new(parts[0]), _values[server] + Expand(parts[1]));
        if (parts is [_, _, var body])
        {
            string type = body[0] is '{' or '[' ? "application/json" : "application/x-www-form-urlencoded";
            message.Content = new StringContent(Expand(body), new MediaTypeHeaderValue(type));
        }

        return await SendAsync($"{server} {parts[0]} {parts[1]}", message, error, Http);
    }

    /// <summary>Sends each line as a request.</summary>
    public async Task AskAllAsync(string server, string requests)
    {
        foreach (string request in requests.Split('\n'))
        {
            await AskAsync(server, request);
        }
    }

    public async Task<string?> SendAsync(string route, HttpRequestMessage message, int? error, HttpClient http)
    {
        using var reply = await http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead);
        bool isExpected = error is null ? reply.IsSuccessStatusCode : (int)reply.StatusCode == error;
        if (!isExpected)
        {
            LogRefusal($"{route}: {(int)reply.StatusCode} {await reply.Content.ReadAsStringAsync()}");
            return null;
        }

        route = error is null ? route : $"{route} {error}";
        Note($"route {route}");
        string? mediaType = reply.Content.Headers.ContentType?.MediaType;
        bool isEndless = mediaType == "text/event-stream";
        string text = isEndless ? "" : await reply.Content.ReadAsStringAsync().WaitAsync(_timeout);
        NoteFields(route, text);
        Answers.Add(new(message.Method.Method, message.RequestUri!.AbsolutePath, (int)reply.StatusCode, mediaType, text));
        return text;
    }

    /// <summary>
    /// Runs "[NAME=VALUE …] APPLET …", and returns the output if it succeeds. The options for the connection are no part of the entries.
    /// </summary>
    public async Task<string?> RunAsync(string command, string connection = "")
    {
        string[] variables = [.. Words(command).TakeWhile(word => word.Contains('=', StringComparison.Ordinal))];
        string[] words = Words(command)[variables.Length..];
        var outcome = await Published.RunAsync("env", [.. variables, Published.Binary, words[0], .. Words(connection), .. words[1..]]);
        if (outcome.ExitCode != 0)
        {
            LogRefusal($"{command}: {outcome.Error}");
            return null;
        }

        Note($"run {command}");
        NoteFields(command, outcome.Output);
        return outcome.Output;
    }

    /// <summary>Runs each line as a command.</summary>
    public async Task RunAllAsync(string connection, string commands)
    {
        foreach (string command in commands.Split('\n'))
        {
            await RunAsync(command, connection);
        }
    }

    /// <summary>Returns a text field of a JSON object, or "none" if the request or the field has failed.</summary>
    public static string Field(string? json, string name)
    {
        using var document = JsonDocument.Parse(json is ['{', ..] ? json : "{}");
        return document.RootElement.TryGetProperty(name, out var value) ? value.ToString() : "none";
    }

    private static void LogRefusal(string text) => TestContext.Current.TestOutputHelper?.WriteLine($"refused: {text.Trim()}");

    private async Task<bool> HasTextAsync(string url, string text)
    {
        try
        {
            return (await Http.GetStringAsync(new Uri(url))).Contains(text, StringComparison.Ordinal);
        }
        catch (Exception notYet) when (notYet is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }

    /// <summary>Notes the fields of one JSON value, or of one value in each line.</summary>
    private void NoteFields(string source, string text)
    {
        if (text is not ['{' or '[', ..])
        {
            return;
        }

        foreach (string path in JsonPaths.Of(Encoding.UTF8.GetBytes(text), MaxDepth))
        {
            Note($"field {source} {string.Join('.', path.Split('.').Select(NameOf))}");
        }
    }

    /// <summary>Replaces a field's name if it differs between runs, such as the ID of a member.</summary>
    private string NameOf(string field) => _values.FirstOrDefault(known => known.Value == field).Key is { } name ? $"{{{name}}}" : field;

    private string[] Words(string command) => Expand(command).Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private string Expand(string text) =>
        _values.Aggregate(text, (expanded, known) => expanded.Replace($"{{{known.Key}}}", known.Value, StringComparison.Ordinal));
}
