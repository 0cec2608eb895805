using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Units;

namespace Coreutil.Fleet.Registry;

/// <summary>Why a unit is not healthy, or what it waits for. docs/reference/openapi.json defines the codes.</summary>
public enum TroubleCode
{
    /// <summary>A code of a later release, or a text without a code.</summary>
    Other,
    CheckPending,
    CheckFailed,

    /// <summary>The route on trial has answered with status 500 for so long that the program is no longer starting.</summary>
    RouteBroken,
    ContainerMissing,
    ContainerNotHealthy,
    ScheduleIgnored,
    NotAnnounced,
    Stopping,
    WaitsForStart,
    WaitsForDependency,
    WaitsForRetry,
    Queued,

    /// <summary>No machine publishes this. <see cref="StaleStates"/> gives it to a state that can no longer be trusted.</summary>
    Unknown,
}

/// <summary>Decisions use the code. The text is for people, and continues a sentence that begins with the unit's name.</summary>
public sealed record UnitTrouble(TroubleCode Code, string Text);

/// <summary>The members for a <see cref="UnitTrouble"/>, a start's result and a primary's claim, in the registry and in the API.</summary>
public static class TroubleJson
{
    private const string Member = "x-trouble";
    private const string CodeMember = "x-trouble-code";
    private const string StartMember = "x-start";
    private const string ClaimMember = "x-primary-claim";

    public static void Write(Utf8JsonWriter json, PublishedState state)
    {
        json.WriteIfPresent(Member, state.Trouble);
        json.WriteIfPresent(CodeMember, state.TroubleCode?.ToString());
        json.WriteIfPresent(StartMember, state.Start?.ToString());
        if (state.PrimaryClaim is { } claim)
        {
            json.WriteNumber(ClaimMember, claim);
        }
    }

    public static long? ReadClaim(JsonElement state) => state.TryGetProperty(ClaimMember, out var claim) ? claim.GetInt64() : null;

    public static string? Read(JsonElement state) => state.TryGetProperty(Member, out var trouble) ? trouble.ToString() : null;

    public static StartResult? ReadStart(JsonElement state) =>
        state.TryGetProperty(StartMember, out var word) && Enum.TryParse(word.ToString(), out StartResult start) ? start : null;

    public static TroubleCode? ReadCode(JsonElement state)
    {
        if (state.TryGetProperty(CodeMember, out var word))
        {
            return Enum.TryParse(word.ToString(), out TroubleCode code) ? code : TroubleCode.Other;
        }

        return Read(state) is null ? null : TroubleCode.Other;
    }
}
