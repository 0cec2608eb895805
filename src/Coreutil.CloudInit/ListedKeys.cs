using System.Collections.Immutable;

namespace Coreutil.CloudInit;

/// <summary>How well a cloud-config was understood. A key that is missing because of a typo must not lock its owner out.</summary>
internal enum TextQuality
{
    Sound,
    HasWarnings,
    HasErrors,
}

/// <summary>The ssh keys of one run. It decides which recorded keys they replace.</summary>
internal sealed record ListedKeys
{
    public const string Administrator = "core";

    /// <summary>The keys of the cloud-config by user. Null for other user-data, which says nothing about keys.</summary>
    public ILookup<string, string>? OfText { get; init; }

    /// <summary>The keys for <see cref="Administrator"/>. Null without metadata.</summary>
    public ImmutableArray<string>? OfMetadata { get; init; }

    /// <inheritdoc cref="MachineData.Source"/>
    public string? Source { get; init; }

    public TextQuality Quality { get; init; }

    public static ILookup<string, string> In(CloudConfig config) =>
        config.Users.Append(new() { Name = Administrator, AuthorizedKeys = config.AuthorizedKeys })
            .SelectMany(user => user.AuthorizedKeys, (user, key) => (user.Name, Key: key)).ToLookup(pair => pair.Name, pair => pair.Key);

    /// <summary>Returns a plan for each user whose keys this run concerns.</summary>
    public IEnumerable<KeyPlan> Plan(KeySet[] recorded)
    {
        var users = (OfText?.Select(keys => keys.Key) ?? []).Append(Administrator).Union(recorded.Select(set => set.User));
        return users.Select(user => Plan(user, [.. recorded.Where(set => set.User == user)])).OfType<KeyPlan>();
    }

    private KeyPlan? Plan(string user, KeySet[] recorded)
    {
        var ofText = Array.Find(recorded, set => !set.IsOfMetadata) ?? new(user, IsOfMetadata: false, Source, []);
        var ofMetadata = Array.Find(recorded, set => set.IsOfMetadata) ?? new(user, IsOfMetadata: true, Source: null, []);
        string[] inText = LinesOf(OfText?[user] ?? []);
        string[] inMetadata = LinesOf(user == Administrator ? OfMetadata ?? [] : []);

        // As upstream, any text with keys for a user replaces the earlier ones. Without keys, only the text that has listed them does.
        bool replacesText = inText.Length > 0 || (OfText is not null && Source is not null && Source == ofText.Source);
        bool mayLackKey = inText.Length == 0 || !inText.All(KeyLines.IsSound);
        bool isDoubtful = Quality == TextQuality.HasErrors || (Quality == TextQuality.HasWarnings && mayLackKey);
        KeySet[] before =
        [
            ofText with { Source = replacesText ? Source : ofText.Source, Keys = [.. ofText.Keys.Union(inText)] },
            ofMetadata with { Keys = [.. ofMetadata.Keys.Union(inMetadata)] },
        ];
        KeySet[] after =
        [
            replacesText && !isDoubtful ? before[0] with { Keys = inText } : before[0],
            OfMetadata is not null ? before[1] with { Keys = inMetadata } : before[1],
        ];
        string[] added = [.. inText.Union(inMetadata)];
        string[] removed = [.. before.SelectMany(set => set.Keys).Except(after.SelectMany(set => set.Keys))];
        bool keepsUnlisted = replacesText && isDoubtful && ofText.Keys.Except(inText).Any();
        bool isConcerned = (replacesText && before[0].Keys.Length > 0) || (OfMetadata is not null && before[1].Keys.Length > 0);
        return isConcerned ? new(user, new(added, removed), before, after, keepsUnlisted) : null;
    }

    private static string[] LinesOf(IEnumerable<string> items) => [.. items.SelectMany(KeyLines.In).Distinct()];
}

/// <param name="Meanwhile">The user's record during the change. It has the old and the new keys, so a crash forgets none.</param>
/// <param name="Afterwards">The user's record after the change.</param>
/// <param name="KeepsUnlisted">Keys that the text lacks stay, because the text is doubtful.</param>
internal sealed record KeyPlan(string User, KeyChange Change, KeySet[] Meanwhile, KeySet[] Afterwards, bool KeepsUnlisted);
