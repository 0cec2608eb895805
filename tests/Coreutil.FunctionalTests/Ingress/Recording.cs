using System.Collections.Concurrent;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>What the backend and the client have seen of one visit.</summary>
internal sealed class Observation(Visit visit)
{
    public Visit Visit => visit;

    public ConcurrentQueue<(RawMessage Request, bool IsReused)> Arrivals { get; } = [];

    public RawMessage? Response { get; set; }

    /// <summary>False if all visitors have given up before, each after a timeout.</summary>
    public bool IsSent { get; set; }

    public bool IsCompressed { get; set; }

    public bool HasTimedOut { get; set; }
}

/// <summary>Plays the clients and the backend of some visits through one proxy.</summary>
internal sealed class Recording(IEnumerable<Visit> visits, bool hasSettings)
{
    private const int Visitors = 8;

    /// <summary>By the marker.</summary>
    public Dictionary<string, Observation> Observations { get; } =
        visits.ToDictionary(visit => visit.Marker, visit => new Observation(visit));

    /// <summary>The requests at the backend that belong to no visit.</summary>
    public ConcurrentQueue<RawMessage> Strays { get; } = [];

    public Task VisitAsync(int port)
    {
        var waiting = new ConcurrentQueue<Observation>(Observations.Values);
        return Task.WhenAll(Enumerable.Range(0, Visitors).Select(_ => Task.Run(() => VisitAsync(port, waiting))));
    }

    /// <summary>Returns whether the connection stays open.</summary>
    public async Task<bool> AnswerAsync(RawRequest request)
    {
        if (!Observations.TryGetValue(Visit.MarkersIn(request.Head).LastOrDefault(""), out var observation))
        {
            Strays.Enqueue(request.Head);
            return false;
        }

        var visit = observation.Visit;
        bool isAnswered = visit.Mishap == Mishap.BackendAnswersEarly && await RespondAsync(request.Connection, visit);
        var whole = await request.Connection.ReadBodyAsync(request.Head);
        observation.Arrivals.Enqueue((whole, request.IsReused));
        if (!whole.IsComplete || visit.Mishap == Mishap.BackendCloses)
        {
            return false;
        }

        return isAnswered || await RespondAsync(request.Connection, visit);
    }

    private async Task VisitAsync(int port, ConcurrentQueue<Observation> waiting)
    {
        using var visitor = new Visitor(port);
        while (waiting.TryDequeue(out var observation))
        {
            try
            {
                observation.IsSent = true;
                var response = await visitor.SendAsync(hasSettings ? SiteVisits.WithLogin(observation.Visit) : observation.Visit);
                observation.IsCompressed = SiteVisits.IsCompressed(response);
                observation.Response = hasSettings ? SiteVisits.Undo(response) : response;
            }
            catch (TimeoutException)
            {
                observation.HasTimedOut = true;
                return;
            }
        }
    }

    private static async Task<bool> RespondAsync(RawHttp1 connection, Visit visit)
    {
        string head = visit.Response.Head;
        string body = visit.ExpectsBody ? visit.Response.FramedBody : "";

        // The worst surplus is one that looks like the response to the next request.
        string surplus = $"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nx-marker: {visit.Marker}\r\n\r\n";
        var (first, second) = visit.Mishap switch
        {
            Mishap.BackendStopsInBody => (head + visit.Split(body).First, ""),
            Mishap.BackendSendsTooMuch => (head + visit.Split(body).First, visit.Split(body).Second + surplus),
            Mishap.BackendSendsForbiddenBody when !visit.ExpectsBody => (head, surplus),
            _ => visit.Split(head + body),
        };
        await connection.WriteAsync(first);
        await Task.Delay(visit.Pause);
        await connection.WriteAsync(second);
        return visit.Mishap != Mishap.BackendStopsInBody || !visit.ExpectsBody;
    }
}
