//! Chart colours.
//!
//! plotters writes the light colours as SVG attributes. A style sheet selects on those attributes to add dark
//! mode and dashes, so a viewer without CSS still shows a complete light chart.

use plotters::style::RGBColor;

/// A colour as `0xRRGGBB` in the light and the dark scheme. No two colours may have the same `light` value,
/// because the style sheet selects on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Colour {
    light: u32,
    dark: u32,
    /// Dash pattern of lines, so that they can be distinguished without colour.
    dashes: &'static str,
}

/// The background.
pub(super) const PAPER: Colour = Colour::solid(0xFCFCFB, 0x15181B);
/// Titles, legends and the captions of rows.
pub(super) const INK: Colour = Colour::solid(0x1D2226, 0xE3E6E8);
/// Labels of axes, and flags.
pub(super) const LABEL: Colour = Colour::solid(0x59636D, 0xA0A9B1);
pub(super) const GRID: Colour = Colour::solid(0xE4E7EA, 0x2A3036);
pub(super) const FAULT: Colour = Colour::solid(0xB0892F, 0xC9A24D);
pub(super) const RECOVERY: Colour = Colour::solid(0xC2527A, 0xE58FAE);
pub(super) const PASSED: Colour = Colour { light: 0x156F43, dark: 0x5CC893, dashes: "2 4" };
pub(super) const FAILED: Colour = Colour { light: 0xB3261E, dark: 0xFF8A80, dashes: "6 6" };

pub(super) const SERIES: [Colour; 8] = [
    Colour::solid(0x0072B2, 0x56B4E9),
    Colour { light: 0xC65600, dark: 0xF0A04B, dashes: "9 4" },
    Colour { light: 0x00815F, dark: 0x3ECF9F, dashes: "3 3" },
    Colour { light: 0xB3588B, dark: 0xE3A0C8, dashes: "10 3 2 3" },
    Colour { light: 0x7D8790, dark: 0x8E98A1, dashes: "1.5 2.5" },
    Colour { light: 0x6A4FC2, dark: 0xB3A1F7, dashes: "14 3" },
    Colour { light: 0x7A6A00, dark: 0xE6DC6A, dashes: "6 2 2 2 2 2" },
    Colour { light: 0x5C3A21, dark: 0xD8BFA8, dashes: "5 2" },
];

impl Colour {
    const fn solid(light: u32, dark: u32) -> Self {
        Self { light, dark, dashes: "none" }
    }

    /// The colour of the series with this index. Colours repeat after the last.
    pub(super) const fn series(index: usize) -> Self {
        SERIES[index % SERIES.len()]
    }

    pub(super) const fn rgb(self) -> RGBColor {
        let [_, red, green, blue] = self.light.to_be_bytes();
        RGBColor(red, green, blue)
    }
}

/// CSS for every chart, in an HTML report or in its own file.
pub(crate) fn style_sheet() -> String {
    let mut dash_rules = String::new();
    let mut dark_rules = String::new();
    for colour in [PAPER, INK, LABEL, GRID, FAULT, RECOVERY, PASSED, FAILED].into_iter().chain(SERIES) {
        let Colour { light, dark, dashes } = colour;
        dash_rules += &format!("polyline[stroke='#{light:06X}'] {{ stroke-dasharray: {dashes}; }}\n");
        for property in ["fill", "stroke"] {
            dark_rules += &format!("[{property}='#{light:06X}'] {{ {property}: #{dark:06X}; }}\n");
        }
    }
    // Smoothing would leave a seam between adjacent bands.
    let edge_rule = "rect { shape-rendering: crispEdges; }\n";
    format!("{edge_rule}{dash_rules}@media screen and (prefers-color-scheme: dark) {{\n{dark_rules}}}\n")
}
